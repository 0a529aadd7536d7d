//! Finds the ends of concatenated JSON objects in bytes that arrive piece by piece.
//!
//! It looks at each byte once, and only at strings and braces. A parser checks the objects later.

use crate::error::RestError;

/// The progress through a buffer that grows at its end.
#[derive(Default)]
pub(in crate::proxy) struct ObjectSplitter {
    /// The number of bytes that were looked at.
    scanned: usize,
    /// The end of the last complete object.
    end: usize,
    objects: usize,
    depth: usize,
    is_in_string: bool,
    is_escaped: bool,
}

impl ObjectSplitter {
    /// Looks at the new bytes of `buffer`. Returns whether it has stopped before their end, because
    /// the complete objects must be taken first.
    ///
    /// # Errors
    /// Something other than an object comes next.
    pub(in crate::proxy) fn scan(&mut self, buffer: &[u8], objects_max: usize) -> Result<bool, RestError> {
        for &byte in &buffer[self.scanned..] {
            match byte {
                _ if self.is_escaped => self.is_escaped = false,
                b'\\' if self.is_in_string => self.is_escaped = true,
                _ if self.is_in_string => self.is_in_string = byte != b'"',
                b'{' if self.objects < objects_max => self.depth += 1,
                b' ' | b'\t' | b'\r' | b'\n' => {}
                // A byte order mark. The parser refuses these bytes in any other order.
                0xef | 0xbb | 0xbf if self.depth == 0 => {}
                _ if self.depth == 0 && self.has_objects() => return Ok(true),
                _ if self.depth == 0 => return Err(RestError::new(400, "the body must be a sequence of JSON objects")),
                b'"' => self.is_in_string = true,
                b'}' if self.depth == 1 => {
                    (self.depth, self.end, self.objects) = (0, self.scanned + 1, self.objects + 1)
                }
                b'}' => self.depth -= 1,
                _ => {}
            }
            self.scanned += 1;
        }
        Ok(false)
    }

    pub(in crate::proxy) fn has_objects(&self) -> bool {
        self.objects > 0
    }

    /// Returns the length of the complete objects. The caller removes them from the buffer.
    pub(in crate::proxy) fn take(&mut self) -> usize {
        (self.scanned, self.objects) = (self.scanned - self.end, 0);
        std::mem::take(&mut self.end)
    }
}

/// Returns the objects in bytes that [`ObjectSplitter::take`] has measured.
pub(super) fn objects(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let mut splitter = ObjectSplitter::default();
        splitter.scan(bytes, 1).ok()?;
        bytes.split_off(..splitter.take()).filter(|object| !object.is_empty())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn objects_are_found_wherever_the_stream_is_cut() {
        let expected = ["\u{feff}{}", r#"{"a":"}\"\\"}"#, "\r\n{\"b\":[{},{}]}", "{}"];
        let stream = expected.concat() + " ";
        for piece_bytes in 1..=stream.len() {
            let (mut splitter, mut buffer, mut found) = (ObjectSplitter::default(), Vec::new(), Vec::new());
            for piece in stream.as_bytes().chunks(piece_bytes) {
                buffer.extend_from_slice(piece);
                assert_eq!(splitter.scan(&buffer, 10), Ok(false));
                let complete: Vec<u8> = buffer.drain(..splitter.take()).collect();
                found.extend(objects(&complete).map(|object| String::from_utf8(object.to_vec()).unwrap()));
            }
            assert_eq!(found, expected, "{piece_bytes}");
        }
    }

    #[test]
    fn the_objects_before_other_text_are_kept() {
        let mut splitter = ObjectSplitter::default();
        assert_eq!((splitter.scan(b"{},{}", 10), splitter.take()), (Ok(true), 2));
        assert!(splitter.scan(b",{}", 10).is_err());
    }
}
