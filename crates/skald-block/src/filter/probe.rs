use super::build::FilterShape;
use super::{GRAM, LONG_GRAM, gram_hash, is_long_gram_byte, long_gram_hash, pair_hashes};
use crate::FormatError;
use bytes::Bytes;
use std::ops::Range;

/// Maximum number of filter rows read per literal. More would barely improve selectivity.
const ROWS_PER_LITERAL: usize = 48;

/// A condition that every matching row satisfies.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum FilterQuery {
    /// All of these. True if empty.
    And(Vec<FilterQuery>),
    /// Any of these. False if empty.
    Or(Vec<FilterQuery>),
    /// The line contains these bytes.
    Contains {
        /// What to find.
        literal: Vec<u8>,
        /// Whether to ignore case, by Unicode rules.
        ignore_case: bool,
    },
    /// The metadata `name` has exactly this value.
    MetadataEquals {
        /// Metadata name.
        name: String,
        /// Its value; an empty one passes every block.
        value: Vec<u8>,
    },
}

/// The filters of one object, without their pages.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilterIndex {
    shape: FilterShape,
}

/// A filter page with a verified checksum.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FilterPage(Bytes);

impl FilterPage {
    /// Bytes of memory held.
    pub fn heap_bytes(&self) -> usize {
        self.0.len()
    }
}

impl FilterIndex {
    pub(crate) fn new(shape: FilterShape) -> Self {
        FilterIndex { shape }
    }

    pub(crate) fn shape(&self) -> &FilterShape {
        &self.shape
    }

    /// Number of pages.
    pub fn pages(&self) -> u32 {
        self.shape.pages()
    }

    /// A page's byte range in the object.
    pub fn page_range(&self, page: u32) -> Range<u64> {
        let len = self.shape.page_len() as u64;
        let start = self.shape.offset + u64::from(page) * len;
        start..start + len
    }

    /// Verifies the stored bytes of a page.
    ///
    /// # Errors
    /// If the bytes are corrupt.
    pub fn parse_page(&self, page: u32, stored: &Bytes) -> Result<FilterPage, FormatError> {
        let (part, offset) = (FilterShape::part(page), self.page_range(page).start);
        let want = self.shape.page_len();
        let found = stored.len();
        let Some((rows, crc)) = stored.split_last_chunk::<4>().filter(|_| found == want) else {
            return Err(FormatError::Length { part, offset, found: found as u64, want: want as u64 });
        };
        let (stored_crc, computed) = (u32::from_le_bytes(*crc), crc32fast::hash(rows));
        if stored_crc != computed {
            return Err(FormatError::Checksum { part, offset, stored: stored_crc, computed });
        }
        Ok(FilterPage(stored.slice(..found - 4)))
    }

    /// The sorted pages that [`FilterIndex::matching_blocks`] needs. Empty if the filters cannot help with this query.
    pub fn pages_needed(&self, query: &FilterQuery) -> Vec<u32> {
        let mut pages = Vec::new();
        self.collect_pages(query, &mut pages);
        pages.sort_unstable();
        pages.dedup();
        pages
    }

    fn collect_pages(&self, query: &FilterQuery, pages: &mut Vec<u32>) {
        match query {
            FilterQuery::And(all) | FilterQuery::Or(all) => all.iter().for_each(|one| self.collect_pages(one, pages)),
            FilterQuery::Contains { .. } | FilterQuery::MetadataEquals { .. } => {
                pages.extend(self.hashes(query).into_iter().map(|hash| self.place(hash).0));
            }
        }
    }

    /// The blocks that may contain a matching row. A page missing from `pages` (because it is corrupt) rules nothing out.
    pub fn matching_blocks<'p>(&self, query: &FilterQuery, pages: &dyn Fn(u32) -> Option<&'p FilterPage>) -> BlockSet {
        let blocks = self.shape.blocks as usize;
        match query {
            FilterQuery::And(all) => {
                let sets = all.iter().map(|one| self.matching_blocks(one, pages));
                sets.fold(BlockSet::all(blocks), |mut found, set| {
                    found.combine(&set, |one, two| one & two);
                    found
                })
            }
            FilterQuery::Or(any) => {
                let sets = any.iter().map(|one| self.matching_blocks(one, pages));
                sets.fold(BlockSet::none(blocks), |mut found, set| {
                    found.combine(&set, |one, two| one | two);
                    found
                })
            }
            FilterQuery::Contains { .. } | FilterQuery::MetadataEquals { .. } => self.matching_leaf(query, pages),
        }
    }

    fn matching_leaf<'p>(&self, query: &FilterQuery, pages: &dyn Fn(u32) -> Option<&'p FilterPage>) -> BlockSet {
        let blocks = self.shape.blocks as usize;
        let mut found = BlockSet::all(blocks);
        let is_pair = matches!(query, FilterQuery::MetadataEquals { .. });
        for (number, hash) in self.hashes(query).into_iter().enumerate() {
            let (page, row) = self.place(hash);
            let Some(page) = pages(page) else { continue };
            let before = is_pair.then(|| found.clone());
            found.keep(&page.0, row * blocks);
            if let Some(before) = before {
                self.bring_back(&before, number, &mut found);
            }
            if found.is_empty() {
                break;
            }
        }
        found
    }

    /// Restores blocks with at most `number` hashes per metadata pair, because the next hash does not apply to them.
    fn bring_back(&self, before: &BlockSet, number: usize, found: &mut BlockSet) {
        let with_fewer = |block: &u32| usize::from(self.shape.pair_hashes[*block as usize]) <= number;
        before.iter().filter(with_fewer).for_each(|block| found.words[block as usize / 64] |= 1 << (block % 64));
    }

    /// The hashes that a block needs to match a leaf query. Empty if there is no constraint.
    fn hashes(&self, query: &FilterQuery) -> Vec<u64> {
        match query {
            FilterQuery::And(_) | FilterQuery::Or(_) => Vec::new(),
            FilterQuery::MetadataEquals { value, .. } if value.is_empty() => Vec::new(),
            FilterQuery::MetadataEquals { name, value } => {
                let most = self.shape.pair_hashes.iter().max().map_or(0, |most| usize::from(*most));
                pair_hashes(name, value, self.shape.version)[..most].to_vec()
            }
            FilterQuery::Contains { literal, ignore_case } => literal_hashes(&literal.to_ascii_lowercase(), *ignore_case),
        }
    }

    /// Page, and row in the page, of a hash.
    fn place(&self, hash: u64) -> (u32, usize) {
        let row = (hash >> (64 - self.shape.width_log2)) as usize;
        ((row / self.shape.page_rows()) as u32, row % self.shape.page_rows())
    }
}

fn literal_hashes(lower: &[u8], ignore_case: bool) -> Vec<u64> {
    let long = lower.windows(LONG_GRAM).filter(|gram| gram.iter().all(|byte| is_long_gram_byte(*byte)));
    let long = long.map(|gram| long_gram_hash(gram.try_into().expect("a window of this length")));
    let long: Vec<u64> = long.filter_map(|(hash, is_kept)| is_kept.then_some(hash)).collect();
    // Case variants of k, s and non-ASCII letters can be entirely different bytes (the Kelvin sign, the long s).
    let folds_away = |byte: &u8| ignore_case && (matches!(byte, b'k' | b's') || !byte.is_ascii());
    let short = lower.windows(GRAM).filter(|gram| !gram.iter().any(folds_away));
    let short: Vec<u64> = short.map(|gram| gram_hash(gram.try_into().expect("a window of this length"))).collect();
    let mut hashes = thin_out(&long, ROWS_PER_LITERAL / 2);
    hashes.extend(thin_out(&short, ROWS_PER_LITERAL - hashes.len()));
    hashes
}

/// At most `max` of `hashes`, evenly spaced.
fn thin_out(hashes: &[u64], max: usize) -> Vec<u64> {
    let count = hashes.len().min(max);
    (0..count).map(|i| hashes[i * hashes.len() / count]).collect()
}

/// A set of blocks of one object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BlockSet {
    words: Vec<u64>,
}

impl BlockSet {
    /// The blocks `0..count`.
    pub fn all(count: usize) -> Self {
        let mut words = vec![u64::MAX; count / 64];
        if !count.is_multiple_of(64) {
            words.push((1 << (count % 64)) - 1);
        }
        BlockSet { words }
    }

    fn none(count: usize) -> Self {
        BlockSet { words: vec![0; count.div_ceil(64)] }
    }

    /// Whether a block is in the set.
    pub fn contains(&self, block: u32) -> bool {
        self.words.get(block as usize / 64).is_some_and(|word| word >> (block % 64) & 1 == 1)
    }

    /// Number of blocks.
    pub fn len(&self) -> usize {
        self.words.iter().map(|word| word.count_ones() as usize).sum()
    }

    pub fn is_empty(&self) -> bool {
        self.words.iter().all(|word| *word == 0)
    }

    /// Its blocks, ascending.
    pub fn iter(&self) -> impl Iterator<Item = u32> {
        let words = self.words.iter().zip((0..).step_by(64)).filter(|(word, _)| **word != 0);
        words.flat_map(|(word, first)| {
            let without_lowest = |left: &u64| Some(left & (left - 1)).filter(|left| *left != 0);
            std::iter::successors(Some(*word), without_lowest).map(move |left| first + left.trailing_zeros())
        })
    }

    fn combine(&mut self, other: &BlockSet, how: impl Fn(u64, u64) -> u64) {
        self.words.iter_mut().zip(&other.words).for_each(|(one, two)| *one = how(*one, *two));
    }

    /// Intersects the set with the row at offset `bit` of `page`.
    fn keep(&mut self, page: &[u8], bit: usize) {
        for (i, word) in self.words.iter_mut().enumerate() {
            let at = bit + 64 * i;
            let mut bytes = [0; 16];
            bytes.iter_mut().zip(page.iter().skip(at / 8).take(9)).for_each(|(to, from)| *to = *from);
            *word &= (u128::from_le_bytes(bytes) >> (at % 8)) as u64;
        }
    }
}
