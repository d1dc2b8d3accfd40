use crate::{Mutator, SeededRandom};
use proptest::prelude::{Strategy, any};
use proptest::test_runner::{Config, RngSeed};

/// How a property test runs: `few` cases from one fixed seed, or as many as `SKALD_FUZZ_CASES` says from a new seed each time.
pub fn property(few: u32) -> Config {
    let many = std::env::var("SKALD_FUZZ_CASES").ok().and_then(|text| text.parse().ok());
    let seed = if many.is_some() { RngSeed::Random } else { RngSeed::Fixed(1) };
    Config { cases: many.unwrap_or(few), rng_seed: seed, failure_persistence: None, ..Config::default() }
}

/// The inputs that a [`Mutator`] makes of `seeds`, for parsers of a program, which a fuzz target cannot link.
pub fn mutated(seeds: impl IntoIterator<Item = impl Into<Vec<u8>>>, tokens: &'static [&'static str]) -> impl Strategy<Value = Vec<u8>> {
    let mutator = Mutator::new(seeds.into_iter().map(Into::into).collect(), tokens);
    any::<u64>().no_shrink().prop_map(move |seed| mutator.input(&SeededRandom::new(seed)))
}
