//! Reads the fields of a binary format one by one. Numbers are little-endian; each method returns
//! `None` if too few bytes are left.

use ailurus_model::Term;

/// The bytes that have not been read yet.
pub(crate) struct ByteCursor<'a>(pub(crate) &'a [u8]);

impl ByteCursor<'_> {
    pub(crate) fn take<const N: usize>(&mut self) -> Option<[u8; N]> {
        let (head, rest) = self.0.split_first_chunk::<N>()?;
        self.0 = rest;
        Some(*head)
    }

    pub(crate) fn slice(&mut self, len: usize) -> Option<&[u8]> {
        let (head, rest) = self.0.split_at_checked(len)?;
        self.0 = rest;
        Some(head)
    }

    pub(crate) fn word(&mut self) -> Option<i64> {
        self.take().map(i64::from_le_bytes)
    }

    pub(crate) fn number(&mut self) -> Option<i32> {
        self.take().map(i32::from_le_bytes)
    }

    pub(crate) fn unsigned(&mut self) -> Option<u32> {
        self.take().map(u32::from_le_bytes)
    }

    pub(crate) fn term(&mut self) -> Option<Term> {
        self.number().map(Term)
    }

    pub(crate) fn flag(&mut self) -> Option<bool> {
        self.take::<1>().map(|byte| byte[0] != 0)
    }
}
