//! Finds the extensions of the contrib crates that the program links.
//!
//! Each stage has its own traits, in its module `extensions`, so that it names no later stage. A contrib crate
//! registers its implementations at link time, with [`inventory`]. Every method has a default, so `()` is the
//! extension that finds nothing. Metrics describe the nodes of logs, and are asked by that extension.

use std::any::Any;

/// Returns the implementation of the trait `T`, if a crate has submitted one.
pub fn registered<T: ?Sized + 'static>() -> Option<&'static T>
where
    &'static T: inventory::Collect,
{
    inventory::iter::<&'static T>.into_iter().next().copied()
}

/// A value that a stage holds for an extension, which alone knows its type.
#[derive(Default)]
pub struct Slot(Option<Box<dyn Any + Send + Sync>>);

impl Slot {
    /// Returns the value, which starts as its default.
    ///
    /// # Panics
    /// If an earlier call has named another type.
    pub fn get<T: Any + Default + Send + Sync>(&mut self) -> &mut T {
        let value = self.0.get_or_insert_with(|| Box::new(T::default()));
        value.downcast_mut().expect("one extension uses a slot, with one type")
    }
}
