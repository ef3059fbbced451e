//! A compact binary encoding for events that are buffered until the end of their document. It takes
//! a tenth of the memory.
//!
//! Numbers are varints (seven bits per byte). Shared strings are indices into a string table;
//! others are stored inline.

use std::collections::{HashMap, VecDeque};

use foldhash::fast::RandomState;
use raftlens_model::{ArcStr, Attribute, Value};

use super::event::{Event, OwnIds};
use super::groups::Grouping;

/// Size in bytes of the blocks in which memory is allocated and freed.
const BLOCK_BYTES: usize = 256 << 10;
/// Maximum number of entries in the string table.
const MAX_STRINGS: usize = 1 << 16;

/// A FIFO queue of encoded events.
#[derive(Default)]
pub(super) struct EventQueue {
    /// No event crosses a block boundary.
    blocks: VecDeque<Vec<u8>>,
    texts: Vec<ArcStr>,
    numbers: HashMap<ArcStr, usize, RandomState>,
    /// The ids of our own spans, which few events have.
    own: VecDeque<Box<OwnIds>>,
    pub(super) groups: Grouping,
}

impl EventQueue {
    pub(super) fn push(&mut self, mut event: Box<Event>) {
        self.groups.add(&event);
        let has_room = |byte: &mut Vec<u8>| byte.len() < BLOCK_BYTES;
        let last = if self.blocks.back_mut().is_some_and(has_room) {
            self.blocks.pop_back()
        } else {
            None
        };
        let bytes = last.unwrap_or_else(|| Vec::with_capacity(BLOCK_BYTES + BLOCK_BYTES / 64));
        let mut writer = Writer { bytes, texts: &mut self.texts, numbers: &mut self.numbers };
        writer.event(&event);
        self.blocks.push_back(writer.bytes);
        self.own.extend(event.own.take());
    }

    /// Decodes and removes the first events; returns `None` if the queue is empty.
    pub(super) fn pop_block(&mut self) -> Option<Vec<Box<Event>>> {
        let block = self.blocks.pop_front()?;
        let mut reader = EventQueueReader { bytes: &block, texts: &self.texts };
        Some(std::iter::from_fn(|| reader.event(&mut self.own)).collect())
    }
}

struct Writer<'a> {
    bytes: Vec<u8>,
    texts: &'a mut Vec<ArcStr>,
    numbers: &'a mut HashMap<ArcStr, usize, RandomState>,
}

impl Writer<'_> {
    fn event(&mut self, event: &Event) {
        let flags = [
            event.is_local,
            event.binds_enclosing,
            event.flow_in,
            event.flow_out,
            event.id.is_some(),
            event.flow.is_some(),
            event.duration_ns.is_some(),
            event.own.is_some(),
        ];
        self.bytes.push(flags.iter().rfold(0, |all, flag| all << 1 | u8::from(*flag)));
        self.number(u32::from(event.phase).into());
        self.number(event.order as u128);
        self.signed(event.time_ns.unwrap_or_default());
        event.duration_ns.into_iter().for_each(|duration_ns| self.signed(duration_ns));
        let texts = [&event.name, &event.category, &event.process, &event.thread, &event.scope];
        texts.into_iter().for_each(|text| self.name(text));
        event.id.iter().chain(&event.flow).for_each(|text| self.text(text));
        self.attributes(&event.args);
    }

    fn number(&mut self, mut number: u128) {
        while number >= 0x80 {
            self.bytes.push(number as u8 | 0x80);
            number >>= 7;
        }
        self.bytes.push(number as u8);
    }

    /// Writes a signed varint, with the sign in the lowest bit.
    fn signed(&mut self, number: i128) {
        self.number((number << 1 ^ number >> 127) as u128);
    }

    /// Writes a low-cardinality string as twice its table index, unless the table is full.
    fn name(&mut self, text: &ArcStr) {
        let number = match self.numbers.get(text) {
            Some(number) => *number,
            None if self.texts.len() == MAX_STRINGS => return self.characters(text),
            None => {
                self.numbers.insert(text.clone(), self.texts.len());
                self.texts.push(text.clone());
                self.texts.len() - 1
            }
        };
        self.number(2 * number as u128);
    }

    /// Writes any string. Readers make frequently repeated strings permanent.
    fn text(&mut self, text: &ArcStr) {
        if ArcStr::is_static(text) { self.name(text) } else { self.characters(text) }
    }

    /// Writes a string inline: twice its length plus one, then its bytes.
    fn characters(&mut self, text: &str) {
        self.number(2 * text.len() as u128 + 1);
        self.bytes.extend_from_slice(text.as_bytes());
    }

    fn attributes(&mut self, attributes: &[Attribute]) {
        self.number(attributes.len() as u128);
        for Attribute { key, value } in attributes {
            self.name(key);
            self.value(value);
        }
    }

    /// Writes a type tag and the value.
    fn value(&mut self, value: &Value) {
        match value {
            Value::Str(text) => {
                self.bytes.push(b's');
                self.text(text);
            }
            Value::Bool(truth) => self.bytes.push(if *truth { b't' } else { b'f' }),
            Value::Int(number) => {
                self.bytes.push(b'i');
                self.signed((*number).into());
            }
            Value::Double(number) => {
                self.bytes.push(b'd');
                self.number(number.to_bits().swap_bytes().into());
            }
            Value::Bytes(bytes) => {
                self.bytes.push(b'b');
                self.number(bytes.len() as u128);
                self.bytes.extend_from_slice(bytes);
            }
            Value::Array(values) => {
                self.bytes.push(b'a');
                self.number(values.len() as u128);
                values.iter().for_each(|value| self.value(value));
            }
            Value::Map(attributes) => {
                self.bytes.push(b'm');
                self.attributes(attributes);
            }
        }
    }
}

/// Decodes the output of a [`Writer`]; returns `None` at the end.
struct EventQueueReader<'a> {
    bytes: &'a [u8],
    texts: &'a [ArcStr],
}

impl EventQueueReader<'_> {
    fn event(&mut self, own: &mut VecDeque<Box<OwnIds>>) -> Option<Box<Event>> {
        let flags = *self.bytes.split_off_first()?;
        let [is_local, binds_enclosing, flow_in, flow_out, has_id, has_flow, has_duration, has_own] =
            std::array::from_fn(|bit| flags >> bit & 1 == 1);
        Some(Box::new(Event {
            phase: char::from_u32(self.number()? as u32)?,
            order: self.number()? as usize,
            time_ns: Some(self.signed()?),
            duration_ns: if has_duration { Some(self.signed()?) } else { None },
            name: self.text()?,
            category: self.text()?,
            process: self.text()?,
            thread: self.text()?,
            scope: self.text()?,
            id: if has_id { Some(self.text()?) } else { None },
            flow: if has_flow { Some(self.text()?) } else { None },
            args: self.attributes()?,
            own: if has_own { own.pop_front() } else { None },
            is_local,
            binds_enclosing,
            flow_in,
            flow_out,
        }))
    }

    fn number(&mut self) -> Option<u128> {
        let mut number = 0;
        for shift in (0..u128::BITS).step_by(7) {
            let byte = *self.bytes.split_off_first()?;
            number |= u128::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                break;
            }
        }
        Some(number)
    }

    fn signed(&mut self) -> Option<i128> {
        self.number().map(|number| (number >> 1) as i128 ^ -((number & 1) as i128))
    }

    fn text(&mut self) -> Option<ArcStr> {
        let number = self.number()? as usize;
        match number % 2 {
            0 => self.texts.get(number / 2).cloned(),
            _ => str::from_utf8(self.bytes.split_off(..number / 2)?).ok().map(ArcStr::from),
        }
    }

    fn attributes(&mut self) -> Option<Vec<Attribute>> {
        let count = self.number()? as usize;
        let mut attributes = Vec::with_capacity(count);
        for _ in 0..count {
            attributes.push(Attribute { key: self.text()?, value: self.value()? });
        }
        Some(attributes)
    }

    fn value(&mut self) -> Option<Value> {
        Some(match *self.bytes.split_off_first()? {
            b's' => Value::Str(self.text()?),
            b't' => Value::Bool(true),
            b'f' => Value::Bool(false),
            b'i' => Value::Int(self.signed()? as i64),
            b'd' => Value::Double(f64::from_bits((self.number()? as u64).swap_bytes())),
            b'b' => {
                let length = self.number()? as usize;
                self.bytes.split_off(..length)?.to_vec().into()
            }
            b'a' => (0..self.number()?).map(|_| self.value()).collect::<Option<Vec<_>>>()?.into(),
            _ => self.attributes()?.into(),
        })
    }
}

#[cfg(test)]
// Test helpers may panic.
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;
    use crate::format::builder::Builder;
    use crate::format::chrome::event::Last;
    use crate::format::parse::json::Cursor;

    #[test]
    fn events_round_trip() {
        let own = format!(r#"{{"span":3,"trace_id":"{:032x}","span_id":"{:016x}"}}"#, 1, 2);
        let texts = [
            r#"{"ph":"X","name":"grün","cat":"c","pid":1,"tid":"t","ts":-1.5,"dur":1e25,"bind_id":7,"flow_in":true}"#,
            r#"{"ph":"f","id2":{"local":"0x1"},"scope":"s","bp":"e","ts":1700000000000000,"flow_out":true}"#,
            r#"{"ph":"i","ts":0,"args":{"a":[true,false,-9007199254740991,0.1,{"b":null}],"c":{"bytesValue":"aGk="}}}"#,
            &format!(r#"{{"ph":"b","ts":1,"args":{own}}}"#),
        ];
        let mut builder = Builder::default();
        let mut read = |order: usize| {
            let mut cursor = Cursor::new(texts[order % texts.len()].as_bytes());
            let event = Event::read(&mut cursor, &mut builder.values(), &mut Last::default());
            Box::new(Event { order, ..*event.unwrap() })
        };
        let mut packed = EventQueue::default();
        (0..40_000).for_each(|order| packed.push(read(order)));
        assert!(packed.blocks.len() > 1);
        let all: Vec<_> = std::iter::from_fn(|| packed.pop_block()).flatten().collect();
        assert!(all == (0..40_000).map(read).collect::<Vec<_>>());
    }
}
