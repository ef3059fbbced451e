//! Calls on a value in a cell or lock resolve, whatever pointers lead to it.

use crate::{Outcome, outcome};

/// Two types have `merge`, so its name alone resolves nothing.
const ITEMS: &str = "
    struct Index; impl Index { fn merge(&self) {} }
    struct Other; impl Other { fn merge(&self) {} }
    type Shared<T> = Rc<RefCell<T>>;
    struct Handle(Shared<Index>);
    impl Deref for Handle { type Target = Shared<Index>; }";

/// Asserts that each body, given a `value` of the type beside it, has an edge to `merge`.
fn assert_resolved(cases: &[(&str, &str)]) {
    for (ty, body) in cases {
        let code = format!("{ITEMS} async fn caller(value: {ty}) {{ {body}; }}");
        assert_eq!(outcome(&code, "merge"), Outcome::Resolved, "{ty}: {body}");
    }
}

#[test]
fn a_cell_is_borrowed_through_pointers() {
    assert_resolved(&[
        ("Rc<RefCell<Index>>", "value.borrow_mut().merge()"),
        ("&Arc<Box<RefCell<Index>>>", "value.borrow().merge()"),
        ("Pin<Rc<RefCell<Index>>>", "value.try_borrow_mut()?.merge()"),
        ("Rc<RefCell<Index>>", "if let Ok(index) = value.try_borrow() { index.merge() }"),
        ("Rc<RefCell<Index>>", "RefCell::borrow_mut(&value).merge()"),
        ("Option<Rc<RefCell<Index>>>", "value.as_ref().unwrap().borrow().merge()"),
        ("Weak<RefCell<Index>>", "value.upgrade().unwrap().borrow_mut().merge()"),
        ("Rc<RefCell<Vec<Index>>>", "for index in value.borrow().iter() { index.merge() }"),
        ("Box<OnceCell<Index>>", "value.get_mut().unwrap().merge()"),
        ("Shared<Index>", "value.clone().borrow_mut().merge()"),
        ("Handle", "value.clone().borrow_mut().merge()"),
    ]);
}

#[test]
fn a_lock_is_acquired_through_pointers() {
    assert_resolved(&[
        ("Arc<Mutex<Index>>", "value.lock().unwrap().merge()"),
        ("Arc<Mutex<Index>>", "value.lock().await.merge()"),
        ("Arc<Mutex<Index>>", "value.blocking_lock().merge()"),
        ("Arc<Mutex<Index>>", "Mutex::lock(&value).unwrap().merge()"),
        ("Arc<Mutex<Index>>", "if let Some(index) = value.try_lock_for(1) { index.merge() }"),
        ("Arc<RwLock<Index>>", "value.write_owned().await.merge()"),
        ("Weak<RwLock<Index>>", "value.upgrade()?.try_read()?.merge()"),
        ("Box<Mutex<Index>>", "value.get_mut().unwrap().merge()"),
        ("Mutex<Option<Index>>", "if let Some(index) = value.get_mut() { index.merge() }"),
        ("Arc<Mutex<Receiver<Index>>>", "value.lock().await.recv().await?.merge()"),
        ("Arc<ReentrantMutex<RefCell<Index>>>", "value.lock().borrow_mut().merge()"),
    ]);
}
