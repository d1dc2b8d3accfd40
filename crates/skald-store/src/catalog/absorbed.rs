//! The names that a table's manifest absorbs, in little memory. A large tenant has tens of thousands for each day.

use skald_model::Generation;
use std::collections::BTreeMap;

#[derive(Debug, Clone, Default)]
pub(super) struct AbsorbedNames {
    /// The names of single generations: their sorted numbers, by the text before and after the number.
    numbered: BTreeMap<(String, String), Vec<u64>>,
    /// Sorted.
    others: Vec<String>,
}

impl AbsorbedNames {
    pub(super) fn new(names: &[String]) -> Self {
        let mut all = AbsorbedNames::default();
        for name in names {
            match split(name) {
                Some((around, number)) => all.numbered.entry(around).or_default().push(number),
                None => all.others.push(name.clone()),
            }
        }
        all.numbered.values_mut().for_each(|numbers| numbers.sort_unstable());
        all.others.sort_unstable();
        all
    }

    pub(super) fn contains(&self, name: &str) -> bool {
        match split(name) {
            Some((around, number)) => self.numbered.get(&around).is_some_and(|numbers| numbers.binary_search(&number).is_ok()),
            None => self.others.binary_search_by(|other| other.as_str().cmp(name)).is_ok(),
        }
    }

    pub(super) fn names(&self) -> Vec<String> {
        let mut names = self.others.clone();
        for ((before, after), numbers) in &self.numbered {
            names.extend(numbers.iter().map(|number| format!("{before}-{}-{after}", Generation(*number))));
        }
        names
    }
}

/// Splits `<table>/incoming/<disk>-<generation>-<part>-<class>` at its generation.
fn split(name: &str) -> Option<((String, String), u64)> {
    let (folder, file) = name.rsplit_once('/')?;
    let (disk, rest) = file.split_once('-')?;
    let (digits, after) = rest.split_once('-').filter(|(_, after)| !after.contains(['+', '~']))?;
    let number = digits.parse().ok().filter(|number| Generation(*number).to_string() == digits)?;
    Some(((format!("{folder}/{disk}"), after.to_owned()), number))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn exactly_the_given_names_are_kept_and_generations_of_a_disk_share_their_text() {
        let name = |file: &str| format!("a-b/2026-01-15/incoming/{file}");
        let given = ["d-0000000007-0+0000000008-0-c", "d-0000000007-0-c", "d-0000000007-0-c~2", "d-0000000009-0-c", "d-7-0-c"].map(name);
        let absorbed = AbsorbedNames::new(&given);
        let mut names = absorbed.names();
        names.sort();
        assert_eq!((names.as_slice(), absorbed.numbered.len(), absorbed.others.len()), (given.as_slice(), 1, 3));
        assert!(given.iter().all(|name| absorbed.contains(name)));
        assert!(!["d-0000000008-0-c", "d-0000000007-1-c", "e-0000000007-0-c"].iter().any(|file| absorbed.contains(&name(file))));
    }
}
