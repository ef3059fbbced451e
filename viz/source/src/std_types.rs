//! Return types of std container methods, as far as needed to infer the receivers of chained calls.
//!
//! Types are matched by their last path segment, which also covers similar containers from other
//! crates (`IndexMap`, `SmallVec`, `LruCache`).

use std::rc::Rc;

use super::naming;
use super::ty::Ty;

/// The result of locking. It dereferences to the locked value, as the guards of parking_lot and tokio
/// do, and has the methods of a `Result`, as that of std.
pub(super) const LOCK_RESULT: &str = "LockResult";

/// Number of parameters that are typed in a closure given to an unknown method. Set by hand: closures
/// rarely have more.
const MAX_CLOSURE_INPUTS: usize = 3;

/// The kind of a container type.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum StdTypeKind {
    Option,
    Result,
    List,
    Map,
    Iterator,
    Lock,
    Cell,
    Future,
    Other,
}

fn kind(name: &str) -> StdTypeKind {
    match name {
        "Option" => StdTypeKind::Option,
        "Result" => StdTypeKind::Result,
        "Vec" | "VecDeque" | "BTreeSet" | "HashSet" | "BinaryHeap" | "LinkedList" | "IndexSet"
        | "SmallVec" | "ArrayVec" | "Punctuated" => StdTypeKind::List,
        "HashMap" | "BTreeMap" | "IndexMap" | "LruCache" | "DashMap" | "FxHashMap" | "AHashMap"
        | "StringMap" => StdTypeKind::Map,
        "Iterator" | "Peekable" | "Enumerate" | "Range" | "RangeInclusive" | "Chars" | "Iter"
        | "IterMut" | "IntoIter" | "Drain" => StdTypeKind::Iterator,
        "Mutex" | "RwLock" | "ReentrantMutex" | "FairMutex" => StdTypeKind::Lock,
        "RefCell" | "Cell" | "UnsafeCell" | "OnceLock" | "OnceCell" => StdTypeKind::Cell,
        "Future" | "JoinHandle" => StdTypeKind::Future,
        _ => StdTypeKind::Other,
    }
}

/// Whether the methods of this type are all outside of the source.
pub(super) fn is_known(name: &str) -> bool {
    kind(name) != StdTypeKind::Other
}

/// Whether this type guards one value, which its methods give access to: a cell or a lock.
pub(super) fn is_cell_or_lock(ty: &Ty) -> bool {
    matches!(ty, Ty::Foreign(name, _) if matches!(kind(name), StdTypeKind::Cell | StdTypeKind::Lock))
}

/// Whether a wrapper has this method itself, regardless of its contents.
pub(super) fn has_method(wrapper: &str, name: &str) -> bool {
    match wrapper {
        "Arc" | "Rc" => matches!(name, "clone" | "as_ref" | "fmt"),
        "Pin" => matches!(name, "as_mut" | "as_ref" | "get_mut" | "set"),
        LOCK_RESULT => matches!(
            name,
            "unwrap"
                | "expect"
                | "unwrap_or_else"
                | "map_err"
                | "ok"
                | "map"
                | "and_then"
                | "is_ok"
                | "is_err"
        ),
        "MaybeUninit" => name.starts_with("assume_init"),
        "Cow" => matches!(name, "into_owned" | "to_mut"),
        "ArcSwap" => matches!(name, "load" | "store" | "swap" | "load_full"),
        _ => false,
    }
}

/// Returns the item type of iterating over a value with `for`.
pub(super) fn item_type(ty: &Ty) -> Ty {
    match ty {
        Ty::Foreign(name, args) => match kind(name) {
            StdTypeKind::Map => Ty::Tuple(args.clone()),
            StdTypeKind::List
            | StdTypeKind::Iterator
            | StdTypeKind::Option
            | StdTypeKind::Result => ty.argument(0),
            _ if super::lookup::is_wrapper(name) => item_type(&ty.argument(0)),
            _ if matches!(&**name, "Receiver" | "IterMut" | "Iter") => ty.argument(0),
            _ if ty.is_opaque() => ty.external_part(),
            _ => Ty::Unknown,
        },
        Ty::Part(_) => ty.clone(),
        _ => Ty::Unknown,
    }
}

/// Returns the return type of a closure argument.
fn closure_output(args: &[Ty], at: usize) -> Ty {
    match args.get(at) {
        Some(Ty::Function(signature)) => signature.output.clone(),
        _ => Ty::Unknown,
    }
}

/// Returns the return type of an external type's method, as far as it is known.
pub(super) fn method_result(receiver: &Ty, method: &str, args: &[Ty]) -> Ty {
    if let Ty::Part(_) = receiver {
        return other_method_type("?", receiver, method, args)
            .unwrap_or_else(|| opaque_method_result(receiver, method, args));
    }
    if let Ty::Foreign(name, parts) = receiver {
        match (&**name, method) {
            (LOCK_RESULT, _) if has_method(name, method) => {
                return method_result(&Ty::Foreign("Result".into(), parts.clone()), method, args);
            }
            (LOCK_RESULT, _) => return method_result(&receiver.argument(0), method, args),
            // A pointer dereferences to the cell that has these methods.
            (_, "borrow" | "borrow_mut") if super::lookup::is_wrapper(name) => {
                return method_result(&receiver.argument(0), method, args);
            }
            ("OnceCell" | "OnceLock", "get_mut" | "into_inner" | "take") => {
                return Ty::option(receiver.argument(0));
            }
            ("Mutex" | "RwLock", "get_mut" | "into_inner") => return lock_result(receiver),
            ("AsRef" | "AsMut" | "Borrow" | "Into", "as_ref" | "as_mut" | "borrow" | "into") => {
                return receiver.argument(0);
            }
            ("BufWriter" | "LineWriter", "into_inner") => {
                return Ty::foreign("Result", [receiver.argument(0), Ty::opaque()]);
            }
            // An adapter such as `BufWriter<File>` returns what it wraps, never itself.
            (_, "get_ref" | "get_mut" | "into_inner")
                if kind(name) == StdTypeKind::Other
                    && !super::lookup::is_wrapper(name)
                    && !receiver.is_unnamed()
                    && &**name != "OccupiedEntry" =>
            {
                return match &parts[..] {
                    [inner] if args.is_empty() => inner.clone(),
                    _ => Ty::Foreign("?".into(), parts.clone()),
                };
            }
            _ if is_builder_setter(name, method) => return receiver.clone(),
            ("Pin", "get_ref" | "get_unchecked_mut") => return receiver.argument(0),
            ("AtomicPtr", "load" | "swap") | ("NonNull", "as_ptr") => return receiver.argument(0),
            ("OccupiedEntry", "get_mut") => return receiver.argument(1),
            ("Box" | "Arc" | "Rc", "as_ref" | "as_mut" | "deref" | "deref_mut") => {
                return receiver.argument(0);
            }
            _ => {}
        }
    }
    // The projection of `pin_project` has the fields of its struct.
    if matches!(receiver, Ty::Local(..))
        && matches!(method, "project" | "project_ref" | "get_ref" | "get_unchecked_mut")
    {
        return receiver.clone();
    }
    // Delegate to the contents of a guard or box, unless the method applies to any value.
    if matches!(method, "get_mut" | "into_inner")
        && let Ty::Foreign(name, held) = receiver
        && super::lookup::is_wrapper(name)
        && let Some(held) = held.first()
    {
        return match held {
            Ty::Foreign(..) => method_result(held, method, args),
            held => held.clone(),
        };
    }
    if matches!(
        method,
        "clone"
            | "to_owned"
            | "as_ref"
            | "as_mut"
            | "borrow"
            | "borrow_mut"
            | "by_ref"
            | "into_boxed"
            | "deref"
            | "deref_mut"
            | "to_vec"
            | "as_slice"
            | "as_deref"
            | "as_deref_mut"
            | "into_owned"
            | "fuse"
            | "cloned"
            | "copied"
            | "as_mut_slice"
            | "into_boxed_slice"
            | "get_mut"
            | "instrument"
            | "in_current_span"
            | "into_inner"
    ) && !(matches!(method, "get_mut" | "into_inner") && is_indexed(receiver))
    {
        return match (receiver, method) {
            (Ty::Foreign(name, _), "into_inner" | "get_mut" | "borrow" | "borrow_mut")
                if matches!(kind(name), StdTypeKind::Lock | StdTypeKind::Cell) =>
            {
                receiver.argument(0)
            }
            _ => receiver.clone(),
        };
    }
    let Ty::Foreign(name, _) = receiver else { return Ty::Unknown };
    let known = match kind(name) {
        StdTypeKind::Option => option_method_type(receiver, method, args),
        StdTypeKind::Result => result_method_type(receiver, method, args),
        StdTypeKind::List => list_method_type(receiver, method, args),
        StdTypeKind::Map => map_method_type(receiver, method),
        StdTypeKind::Iterator => iterator_method_type(receiver, method, args),
        StdTypeKind::Lock => acquires_lock(method).then(|| lock_result(receiver)),
        StdTypeKind::Cell => match method {
            "take" | "replace" | "replace_with" | "get_or_init" => Some(receiver.argument(0)),
            "try_borrow" | "try_borrow_mut" | "get_or_try_init" => {
                Some(Ty::foreign("Result", [receiver.argument(0), Ty::opaque()]))
            }
            "get" if matches!(&**name, "Cell" | "UnsafeCell") => Some(receiver.argument(0)),
            "get" => Some(Ty::option(receiver.argument(0))),
            _ => None,
        },
        StdTypeKind::Future => {
            (method == "join").then(|| Ty::foreign("Result", [receiver.argument(0), Ty::opaque()]))
        }
        StdTypeKind::Other => other_method_type(name, receiver, method, args),
    };
    // An unknown wrapper may return its contents: `raft.store()`.
    known.unwrap_or_else(|| match receiver {
        _ if receiver.is_opaque() => opaque_method_result(receiver, method, args),
        Ty::Foreign(name, args) if kind(name) == StdTypeKind::Other => {
            Ty::Foreign("?".into(), args.clone())
        }
        _ => Ty::Unknown,
    })
}

/// Returns the result of an unknown method of an opaque type.
fn opaque_method_result(receiver: &Ty, method: &str, args: &[Ty]) -> Ty {
    if may_return_source_type(method, args) {
        return Ty::guessed();
    }
    receiver.external_part()
}

/// Whether a method may return a type of the source although its receiver holds none: it converts to
/// the type that the context asks for, or it may return what a closure returns.
fn may_return_source_type(method: &str, args: &[Ty]) -> bool {
    let may_supply = |arg: &Ty| match arg {
        Ty::Function(signature) => !signature.output.is_certainly_opaque(),
        Ty::Unknown | Ty::Local(..) | Ty::Param(_) | Ty::Bound(_) | Ty::Assoc(..) => true,
        Ty::Foreign(..) | Ty::Tuple(_) | Ty::Part(_) => !arg.is_opaque(),
    };
    matches!(method, "into" | "try_into" | "parse" | "collect") || args.iter().any(may_supply)
}

/// Whether a method of a lock returns its guard. std, parking_lot and tokio name their variants with
/// prefixes and suffixes: `try_lock_for`, `blocking_read`, `write_owned`.
fn acquires_lock(method: &str) -> bool {
    method.split('_').any(|word| matches!(word, "lock" | "read" | "write"))
}

/// Returns the result of acquiring `lock`.
fn lock_result(lock: &Ty) -> Ty {
    Ty::foreign(LOCK_RESULT, [lock.argument(0), Ty::foreign("PoisonError", [lock.argument(0)])])
}

/// Whether a method of one of std's builders sets an option and returns the builder.
pub fn is_builder_setter(owner: &str, method: &str) -> bool {
    let setters: &[&str] = match owner {
        "OpenOptions" => &[
            "read",
            "write",
            "append",
            "truncate",
            "create",
            "create_new",
            "mode",
            "custom_flags",
            "share_mode",
        ],
        "DirBuilder" => &["recursive", "mode"],
        "Command" => &[
            "arg",
            "args",
            "env",
            "envs",
            "env_clear",
            "env_remove",
            "current_dir",
            "stdin",
            "stdout",
            "stderr",
        ],
        _ => &[],
    };
    setters.contains(&method)
}

/// Whether this is an indexed container, whose `get_mut` returns an element.
pub(super) fn is_indexed(ty: &Ty) -> bool {
    matches!(ty, Ty::Foreign(name, _) if matches!(kind(name), StdTypeKind::List | StdTypeKind::Map))
}

fn other_method_type(name: &str, receiver: &Ty, method: &str, args: &[Ty]) -> Option<Ty> {
    Some(match (name, method) {
        ("Entry" | "OccupiedEntry" | "VacantEntry", "and_modify") => receiver.clone(),
        ("Entry" | "VacantEntry" | "OccupiedEntry", "key") => receiver.argument(0),
        ("Entry" | "VacantEntry" | "OccupiedEntry", _) => receiver.argument(1),
        ("Weak", "upgrade") => Ty::option(receiver.argument(0)),
        (
            "Receiver" | "UnboundedReceiver",
            "recv" | "try_recv" | "recv_timeout" | "blocking_recv",
        ) => {
            // A `Result` in std and an `Option` in tokio; both are unwrapped the same way.
            Ty::foreign("Result", [receiver.argument(0), Ty::opaque()])
        }
        ("Receiver", "try_iter" | "iter") => Ty::iterator(receiver.argument(0)),
        ("Poll", "map") => Ty::foreign("Poll", [closure_output(args, 0)]),
        ("Poll", "map_err") => receiver.clone(),
        ("PoisonError", "get_mut") => receiver.argument(0),
        ("bool", "then") => Ty::option(closure_output(args, 0)),
        ("bool", "then_some") => Ty::option(args.first()?.clone()),
        (_, "chars" | "lines" | "bytes" | "split" | "split_whitespace" | "char_indices") => {
            Ty::iterator(receiver.external_part())
        }
        (_, "map") if receiver.is_opaque() && may_return_source_type(method, args) => {
            Ty::iterator(Ty::guessed())
        }
        (_, "map" | "rev" | "step_by" | "filter") if receiver.is_opaque() => {
            Ty::iterator(receiver.external_part())
        }
        (name, _) if super::lookup::is_wrapper(name) => {
            method_result(&receiver.argument(0), method, args)
        }
        _ => return None,
    })
}

fn option_method_type(receiver: &Ty, method: &str, args: &[Ty]) -> Option<Ty> {
    let inner = || receiver.argument(0);
    Some(match method {
        "unwrap" | "expect" | "unwrap_or" | "unwrap_or_else" | "unwrap_or_default"
        | "get_or_insert_with" | "insert" | "get_or_insert" => inner_or_fallback(inner(), args),
        "take" | "filter" | "or" | "or_else" | "xor" | "replace" | "inspect" | "take_if" => {
            receiver.clone()
        }
        "map" => Ty::option(closure_output(args, 0)),
        "and_then" => closure_output(args, 0),
        "map_or" | "map_or_else" => match closure_output(args, 1) {
            Ty::Unknown => args.first()?.clone(),
            ty => ty,
        },
        "ok_or" => Ty::foreign("Result", [inner(), args.first()?.clone()]),
        // The `Context` trait of anyhow, eyre and snafu.
        "context" | "with_context" => Ty::foreign("Result", [inner(), Ty::opaque()]),
        "ok_or_else" => Ty::foreign("Result", [inner(), closure_output(args, 0)]),
        "iter" | "iter_mut" | "into_iter" => Ty::iterator(inner()),
        "flatten" => inner(),
        "transpose" => {
            Ty::foreign("Result", [Ty::option(inner().argument(0)), inner().argument(1)])
        }
        "zip" => Ty::option(Ty::Tuple(Rc::new([inner(), args.first()?.argument(0)]))),
        "is_some" | "is_none" | "is_some_and" | "is_none_or" => Ty::foreign("bool", []),
        _ => return None,
    })
}

/// Returns the contained type if known, else the type of the fallback argument.
fn inner_or_fallback(inner: Ty, args: &[Ty]) -> Ty {
    match (&inner, args.first()) {
        (Ty::Unknown, Some(Ty::Function(signature))) => signature.output.clone(),
        (Ty::Unknown, Some(other)) => other.clone(),
        _ => inner,
    }
}

fn result_method_type(receiver: &Ty, method: &str, args: &[Ty]) -> Option<Ty> {
    let (ok, err) = (|| receiver.argument(0), || receiver.argument(1));
    Some(match method {
        "unwrap" | "expect" | "unwrap_or" | "unwrap_or_else" | "unwrap_or_default" => {
            inner_or_fallback(ok(), args)
        }
        "context" | "with_context" => Ty::foreign("Result", [ok(), Ty::opaque()]),
        "ok" => Ty::option(ok()),
        "err" => Ty::option(err()),
        "unwrap_err" | "expect_err" => err(),
        "map" => Ty::foreign("Result", [closure_output(args, 0), err()]),
        "map_err" => Ty::foreign("Result", [ok(), closure_output(args, 0)]),
        "and_then" => closure_output(args, 0),
        "or_else" | "inspect" | "inspect_err" => receiver.clone(),
        "map_or" | "map_or_else" => match closure_output(args, 1) {
            Ty::Unknown => args.first()?.clone(),
            ty => ty,
        },
        "iter" | "into_iter" => Ty::iterator(ok()),
        "transpose" => Ty::option(Ty::foreign("Result", [ok().argument(0), err()])),
        "is_ok" | "is_err" | "is_ok_and" | "is_err_and" => Ty::foreign("bool", []),
        _ => return None,
    })
}

fn list_method_type(receiver: &Ty, method: &str, args: &[Ty]) -> Option<Ty> {
    let inner = || receiver.argument(0);
    Some(match method {
        "iter" | "iter_mut" | "into_iter" | "drain" | "range" | "union" | "intersection"
        | "difference" | "extract_if" | "into_sorted_vec" | "splice" => Ty::iterator(inner()),
        "get" | "get_mut" if matches!(args.first(), Some(Ty::Foreign(name, _)) if kind(name) == StdTypeKind::Iterator) => {
            Ty::option(receiver.clone())
        }
        "get" | "get_mut" | "first" | "last" | "first_mut" | "last_mut" | "front" | "back"
        | "front_mut" | "back_mut" | "pop" | "pop_front" | "pop_back" | "peek" | "peek_mut"
        | "pop_first" | "pop_last" | "take" | "pop_if" => Ty::option(inner()),
        "remove" | "swap_remove" => inner(),
        "split_first" | "split_last" | "split_first_mut" | "split_last_mut" => {
            Ty::option(Ty::Tuple(Rc::new([inner(), receiver.clone()])))
        }
        "split_at" | "split_at_mut" => Ty::Tuple(Rc::new([receiver.clone(), receiver.clone()])),
        "split_off" | "concat" => receiver.clone(),
        "windows" | "chunks" | "chunks_exact" | "rchunks" | "chunks_mut" | "split" | "chunk_by" => {
            Ty::iterator(receiver.clone())
        }
        "len" | "is_empty" | "contains" | "binary_search" | "starts_with" => Ty::opaque(),
        "join" => Ty::opaque(),
        _ => return None,
    })
}

fn map_method_type(receiver: &Ty, method: &str) -> Option<Ty> {
    let (key, value) = (|| receiver.argument(0), || receiver.argument(1));
    let pair = || Ty::Tuple(Rc::new([key(), value()]));
    Some(match method {
        "get" | "get_mut" | "remove" | "insert" | "peek" | "peek_mut" | "pop" | "put"
        | "get_or_insert_mut" => Ty::option(value()),
        "get_or_insert" => value(),
        "values" | "values_mut" | "into_values" => Ty::iterator(value()),
        "keys" | "into_keys" => Ty::iterator(key()),
        "iter" | "iter_mut" | "into_iter" | "drain" | "range" | "range_mut" | "extract_if" => {
            Ty::iterator(pair())
        }
        "entry" => Ty::foreign("Entry", [key(), value()]),
        "get_key_value" | "first_key_value" | "last_key_value" | "pop_first" | "pop_last"
        | "remove_entry" | "pop_lru" | "peek_lru" | "push" => Ty::option(pair()),
        "first_entry" | "last_entry" => Ty::option(Ty::foreign("OccupiedEntry", [key(), value()])),
        "split_off" => receiver.clone(),
        "len" | "is_empty" | "contains_key" => Ty::opaque(),
        _ => return None,
    })
}

fn iterator_method_type(receiver: &Ty, method: &str, args: &[Ty]) -> Option<Ty> {
    let inner = || receiver.argument(0);
    let pair = |a: Ty, b: Ty| Ty::Tuple(Rc::new([a, b]));
    Some(match method {
        "filter" | "rev" | "skip" | "take" | "chain" | "step_by" | "inspect" | "take_while"
        | "skip_while" | "peekable" | "cycle" | "into_iter" | "iter" | "boxed" | "dedup"
        | "sorted" | "sorted_by_key" | "sorted_by" => receiver.clone(),
        "map" | "then" => Ty::iterator(closure_output(args, 0)),
        "filter_map" | "map_while" => Ty::iterator(closure_output(args, 0).argument(0)),
        "flat_map" => Ty::iterator(item_type(&closure_output(args, 0))),
        "flatten" => Ty::iterator(item_type(&inner())),
        "scan" => Ty::iterator(closure_output(args, 1).argument(0)),
        "enumerate" => Ty::iterator(pair(Ty::opaque(), inner())),
        "zip" | "zip_eq" => Ty::iterator(pair(inner(), item_type(args.first()?))),
        "next" | "last" | "min" | "max" | "nth" | "min_by_key" | "max_by_key" | "min_by"
        | "max_by" | "find" | "peek" | "peek_mut" | "next_back" | "reduce" | "next_if"
        | "rfind" | "try_next" => Ty::option(inner()),
        "find_map" => closure_output(args, 0),
        "fold" => match args.first()? {
            Ty::Unknown => closure_output(args, 1),
            first => first.clone(),
        },
        "try_fold" => closure_output(args, 1),
        "try_for_each" => closure_output(args, 0),
        // The target collection depends on the context; it is usually a `Vec`.
        "collect" => Ty::foreign("Vec", [inner()]),
        "partition" => pair(Ty::foreign("Vec", [inner()]), Ty::foreign("Vec", [inner()])),
        "unzip" => match inner() {
            Ty::Tuple(parts) if parts.len() == 2 => {
                pair(Ty::foreign("Vec", [parts[0].clone()]), Ty::foreign("Vec", [parts[1].clone()]))
            }
            _ => return None,
        },
        "any" | "all" | "count" | "position" | "rposition" | "eq" => Ty::opaque(),
        "sum" | "product" if inner().is_opaque() => Ty::opaque(),
        _ => return None,
    })
}

/// Returns the parameter types of a closure passed as argument `at` to an external type's method.
pub(super) fn closure_inputs(receiver: &Ty, method: &str, at: usize) -> Vec<Ty> {
    if let Ty::Part(_) = receiver {
        return vec![receiver.clone(); MAX_CLOSURE_INPUTS];
    }
    let Ty::Foreign(name, args) = receiver else { return Vec::new() };
    let inner = || receiver.argument(0);
    match kind(name) {
        StdTypeKind::Option | StdTypeKind::Result => match method {
            "map_err" | "or_else" | "unwrap_or_else" | "inspect_err" => vec![receiver.argument(1)],
            "map_or_else" if at == 0 => vec![receiver.argument(1)],
            _ => vec![inner()],
        },
        StdTypeKind::List | StdTypeKind::Iterator => match method {
            "fold" | "try_fold" | "scan" => vec![Ty::Unknown, inner()],
            "sort_by" | "sort_unstable_by" | "min_by" | "max_by" | "dedup_by" | "reduce"
            | "is_sorted_by" | "chunk_by" => vec![inner(), inner()],
            _ => vec![inner()],
        },
        StdTypeKind::Map => match method {
            "retain" | "retain_mut" | "extract_if" => args.to_vec(),
            "get_or_insert" | "get_or_insert_mut" => Vec::new(),
            _ => vec![Ty::Tuple(args.clone())],
        },
        StdTypeKind::Lock | StdTypeKind::Cell | StdTypeKind::Future => Vec::new(),
        StdTypeKind::Other => match (&**name, method) {
            (LOCK_RESULT, _) if has_method(name, method) => {
                closure_inputs(&Ty::Foreign("Result".into(), args.clone()), method, at)
            }
            ("Poll", "map") => vec![inner()],
            ("Entry", "and_modify") => vec![receiver.argument(1)],
            (outer, _) if super::lookup::is_wrapper(outer) => {
                closure_inputs(&receiver.argument(0), method, at)
            }
            _ if receiver.is_opaque() => vec![receiver.external_part(); MAX_CLOSURE_INPUTS],
            _ => Vec::new(),
        },
    }
}

/// Returns the type built by an external constructor: `Vec::new()`, `Arc::new(x)`,
/// `String::from(x)`.
pub(super) fn constructor_result(name: &str, function: &str, args: &[Ty]) -> Ty {
    let first = || args.first().cloned().unwrap_or(Ty::Unknown);
    match (name, function) {
        ("Arc" | "Rc", "clone" | "as_ref") => first(),
        ("RefCell", "borrow" | "borrow_mut") => method_result(&first(), function, &[]),
        ("Mutex" | "RwLock", _) if acquires_lock(function) => {
            method_result(&first(), function, &[])
        }
        ("Arc" | "Rc", "downgrade") => Ty::foreign("Weak", [first().argument(0)]),
        ("Weak", "upgrade") | ("Arc" | "Rc", "get_mut" | "into_inner") => {
            Ty::option(first().argument(0))
        }
        ("Arc" | "Rc", "make_mut" | "unwrap_or_clone") => first().argument(0),
        ("Arc" | "Rc", "try_unwrap") => Ty::foreign("Result", [first().argument(0), first()]),
        ("OpenOptions" | "DirBuilder" | "Command", "new") => Ty::foreign(name, []),
        ("File", "options") => Ty::foreign("OpenOptions", []),
        ("Pin", "new_unchecked") => Ty::foreign(name, [first()]),
        (
            "Arc" | "Rc" | "Box" | "Pin" | "Some" | "Mutex" | "RwLock" | "RefCell" | "Cell"
            | "UnsafeCell" | "Cow",
            _,
        ) if matches!(function, "new" | "from" | "pin" | "leak" | "into_inner" | "new_cyclic") => {
            match (name, function) {
                ("Box", "leak") | (_, "into_inner") => first().argument(0),
                ("Box", "pin") => first(),
                _ => Ty::foreign(name, [first()]),
            }
        }
        ("Vec" | "VecDeque" | "HashSet" | "BTreeSet" | "BinaryHeap", "from" | "from_iter") => {
            Ty::foreign(name, [item_type(&first())])
        }
        ("HashMap" | "BTreeMap", "from" | "from_iter") => match item_type(&first()) {
            Ty::Tuple(parts) => Ty::Foreign(name.into(), parts),
            _ => Ty::foreign(name, [Ty::Unknown, Ty::Unknown]),
        },
        _ => match kind(name) {
            StdTypeKind::Map => Ty::foreign(name, [Ty::Unknown, Ty::Unknown]),
            StdTypeKind::List | StdTypeKind::Lock | StdTypeKind::Cell => {
                Ty::foreign(name, [Ty::Unknown])
            }
            _ if args.iter().all(Ty::is_opaque) => unknown_function_result(name, function),
            _ => Ty::Unknown,
        },
    }
}

/// Returns the result of `owner::function`, which is external and is given no value of the source.
fn unknown_function_result(owner: &str, function: &str) -> Ty {
    if is_not_generic(owner) {
        return Ty::opaque();
    }

    // `Default::default()` and `Arc::default()` have the methods of whatever type the context asks for.
    let is_transparent = naming::is_conversion_trait(owner) || super::lookup::is_wrapper(owner);
    if matches!(function, "new" | "default" | "with_capacity") && !is_transparent {
        return Ty::constructed();
    }
    Ty::guessed()
}

/// Whether this is a type or module of std whose functions never return a type of the caller's choice.
fn is_not_generic(owner: &str) -> bool {
    let is_atomic = owner.starts_with("Atomic") && owner != "AtomicPtr" && owner != "AtomicCell";
    is_atomic
        || naming::is_number_type(owner)
        || matches!(
            owner,
            "String"
                | "str"
                | "char"
                | "usize"
                | "isize"
                | "Duration"
                | "Instant"
                | "SystemTime"
                | "Path"
                | "PathBuf"
                | "File"
                | "TcpListener"
                | "TcpStream"
                | "UdpSocket"
                | "env"
                | "fs"
        )
}

/// Returns the type of the field of an external enum's variant, for a value of type `ty`.
pub(super) fn variant_payload(ty: &Ty, variant: &str) -> Option<Ty> {
    let Ty::Foreign(name, args) = ty else { return None };
    Some(match variant {
        _ if ty.is_unnamed() => return None,
        "Ok" | "Err"
            if &**name == LOCK_RESULT && args.len() == 2 && !args[0].is_named("Result") =>
        {
            ty.argument(usize::from(variant == "Err"))
        }
        // parking_lot's `try_lock` returns an `Option`.
        "Some" if &**name == LOCK_RESULT && !ty.argument(0).is_named("Option") => ty.argument(0),
        _ if super::lookup::is_wrapper(name) && &**name != "Cow" => {
            variant_payload(&ty.argument(0), variant)?
        }
        "Some" | "Ok" | "Ready" | "Break" | "Left" | "Borrowed" | "Owned" | "Included"
        | "Excluded" => ty.argument(0),
        "Err" | "Continue" | "Right" => ty.argument(1),
        "Occupied" => Ty::Foreign("OccupiedEntry".into(), args.clone()),
        "Vacant" => Ty::Foreign("VacantEntry".into(), args.clone()),
        _ => return None,
    })
}
