//! Sets of rows in one data file.

const WORD_BITS: u64 = u64::BITS as u64;

/// Positions in a data file. The set takes one bit for each row up to the highest position.
#[derive(Clone, Default)]
pub(crate) struct RowPositions {
    words: Vec<u64>,
    count: u64,
}

impl RowPositions {
    pub(crate) fn count(&self) -> u64 {
        self.count
    }

    pub(crate) fn contains(&self, position: u64) -> bool {
        self.words.get((position / WORD_BITS) as usize).is_some_and(|word| word & bit_of(position) != 0)
    }

    pub(crate) fn insert(&mut self, position: u64) {
        let index = (position / WORD_BITS) as usize;
        self.count += u64::from(!self.contains(position));
        self.words.resize(self.words.len().max(index + 1), 0);
        self.words[index] |= bit_of(position);
    }

    /// Returns the positions in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = u64> {
        (0..self.words.len() as u64 * WORD_BITS).filter(|position| self.contains(*position))
    }
}

fn bit_of(position: u64) -> u64 {
    1 << (position % WORD_BITS)
}
