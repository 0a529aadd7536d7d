//! The pages of a column chunk, with checks of the counts by which the library allocates memory.

use std::sync::Arc;

use bytes::Bytes;
use parquet::column::page::{Page, PageMetadata, PageReader};
use parquet::errors::{ParquetError, Result};
use parquet::file::metadata::ColumnChunkMetaData;
use parquet::file::serialized_reader::SerializedPageReader;

/// A source of pages that refuses those with impossible counts.
pub(super) struct CheckedPages {
    /// Dropped with the last page. A wide table has thousands of leaves with a single page, and
    /// each decompressor takes about 100 KiB.
    pages: Option<SerializedPageReader<Bytes>>,
    /// The number of entries in the chunk according to the footer.
    entries: usize,
}

impl CheckedPages {
    /// Reads the pages in `bytes`, which is the content of `chunk`.
    pub(super) fn new(chunk: &ColumnChunkMetaData, bytes: Bytes) -> Result<CheckedPages> {
        let moved = chunk.clone().into_builder().set_dictionary_page_offset(None).set_data_page_offset(0).build()?;
        // The library needs the number of rows only with an index of pages.
        let pages = SerializedPageReader::new(Arc::new(bytes), &moved, 0, None)?;
        Ok(CheckedPages { pages: Some(pages), entries: chunk.num_values().try_into()? })
    }
}

impl PageReader for CheckedPages {
    fn get_next_page(&mut self) -> Result<Option<Page>> {
        let Some(page) = self.pages.as_mut().and_then(Iterator::next).transpose()? else { return Ok(None) };
        if self.peek_next_page()?.is_none() {
            self.pages = None;
        }
        let limit = if page.is_dictionary_page() { page.buffer().len() } else { self.entries };
        if page.num_values() as usize > limit {
            return Err(ParquetError::General(format!(
                "a page counts {} of at most {limit} values",
                page.num_values()
            )));
        }
        Ok(Some(page))
    }

    fn peek_next_page(&mut self) -> Result<Option<PageMetadata>> {
        self.pages.as_mut().map_or(Ok(None), PageReader::peek_next_page)
    }

    fn skip_next_page(&mut self) -> Result<()> {
        self.get_next_page().map(drop)
    }
}

impl Iterator for CheckedPages {
    type Item = Result<Page>;

    fn next(&mut self) -> Option<Result<Page>> {
        self.get_next_page().transpose()
    }
}
