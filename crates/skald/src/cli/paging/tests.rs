use super::*;

fn entry(stream: &str, at: i64, line: &str) -> Entry {
    Entry { labels: Labels::from_pairs([("s", stream)]).expect("one name"), at: Timestamp(at), line: line.to_owned() }
}

/// Answers a page from `stored` as a server does.
fn answer(stored: &[Entry], page: &Page, forward: bool) -> Vec<Entry> {
    let mut found: Vec<Entry> = stored.iter().filter(|e| page.range.contains(e.at)).cloned().collect();
    found.sort_by_key(|e| if forward { e.at.0 } else { -e.at.0 });
    found.truncate(page.limit as usize);
    // Stream by stream, as in an answer.
    found.sort_by(|a, b| a.labels.cmp(&b.labels));
    found
}

fn walk(stored: &[Entry], forward: bool, batch: u32, limit: u64) -> Result<Vec<Entry>, CliError> {
    let mut paging = Paging::new(TimeRange::new(Timestamp(0), Timestamp(1000)), forward, batch, limit);
    let mut all = Vec::new();
    while let Some(page) = paging.next_page()? {
        all.extend(paging.take(&page, answer(stored, &page, forward), None)?);
    }
    Ok(all)
}

#[test]
fn every_entry_comes_once_whatever_the_batch() {
    let stored: Vec<Entry> =
        (0..60).flat_map(|i| [entry("a", i / 3, "same"), entry("b", i / 3, "same"), entry("a", i / 4, &format!("line {i}"))]).collect();
    for forward in [true, false] {
        for batch in [11, 12, 13, 50, 179, 180, 181, 1000] {
            let mut got = walk(&stored, forward, batch, 0).expect("no time fills a batch");
            assert!(got.is_sorted_by_key(|e| if forward { e.at.0 } else { -e.at.0 }));
            let key = |e: &Entry| (e.at, e.labels.clone(), e.line.clone());
            got.sort_by_key(key);
            let mut want = stored.clone();
            want.sort_by_key(key);
            assert_eq!(got, want, "forward {forward}, batch {batch}");
        }
    }
}

#[test]
fn the_limit_is_kept_across_pages() {
    let stored: Vec<Entry> = (0..100).map(|i| entry("a", i / 2, &i.to_string())).collect();
    for (batch, limit) in [(10, 1), (10, 10), (10, 25), (7, 99), (7, 500)] {
        assert_eq!(walk(&stored, true, batch, limit).expect("fits").len() as u64, limit.min(100), "{batch} {limit}");
    }
    let newest = walk(&stored, false, 3, 5).expect("fits");
    assert_eq!(newest.iter().map(|e| e.at.0).collect::<Vec<_>>(), [49, 49, 48, 48, 47]);
}

#[test]
fn without_cursors_a_time_that_fills_a_batch_is_an_error_and_a_larger_batch_helps() {
    let stored: Vec<Entry> = (0..10_000).map(|i| entry("a", 5, &i.to_string())).collect();
    let error = walk(&stored, true, 1000, 0).expect_err("a page cannot get past");
    assert!(error.to_string().contains("--batch"));
    assert_eq!(walk(&stored, true, 10_001, 0).expect("fits").len(), 10_000);
    assert_eq!(walk(&stored, true, 10_000, 10_000).expect("wanted no more").len(), 10_000);
}

/// Like [`walk`], on a server with cursors. They order the entries of a time otherwise.
fn walk_with_cursors(stored: &[Entry], forward: bool, batch: u32, limit: u64) -> Vec<Entry> {
    let mut paging = Paging::new(TimeRange::new(Timestamp(0), Timestamp(1000)), forward, batch, limit);
    let mut all = Vec::new();
    while let Some(page) = paging.next_page().expect("there is no interval") {
        let (entries, end) = match &page.cursor {
            None => (answer(stored, &page, forward), None),
            Some(cursor) => {
                let (from, of_time) = (cursor.parse().unwrap_or(0), stored.iter().rev().filter(|e| page.range.contains(e.at)));
                let next = from + page.limit as usize;
                let end = PageEnd { more: next < of_time.clone().count(), last: Some(next.to_string()) };
                (of_time.take(next).skip(from).cloned().collect(), Some(end))
            }
        };
        all.extend(paging.take(&page, entries, end).expect("cursors get past any time"));
    }
    all
}

#[test]
fn with_cursors_every_entry_comes_once_however_many_share_a_time() {
    let times = [(0, 25), (1, 2), (2, 10), (3, 11), (7, 1), (999, 30)];
    let of_time = |(at, count): (i64, i64)| (0..count).map(move |i| entry(["a", "b"][i as usize % 2], at, &(i / 4).to_string()));
    let stored: Vec<Entry> = times.into_iter().flat_map(of_time).collect();
    let sorted = |entries: &[Entry]| {
        let mut keys = Vec::from_iter(entries.iter().map(|e| (e.at, e.labels.clone(), e.line.clone())));
        keys.sort();
        keys
    };
    for forward in [true, false] {
        for batch in [1, 2, 10, 29] {
            let got = walk_with_cursors(&stored, forward, batch, 0);
            assert!(got.is_sorted_by_key(|e| if forward { e.at.0 } else { -e.at.0 }));
            assert_eq!(sorted(&got), sorted(&stored), "forward {forward}, batch {batch}");
            assert_eq!(walk_with_cursors(&stored, forward, batch, 20).len(), 20);
        }
    }
}

#[test]
fn nothing_found_ends_the_walk() {
    assert_eq!(walk(&[], true, 10, 0).expect("empty"), []);
}

#[test]
fn a_short_page_of_entries_with_a_distance_is_not_the_last() {
    let stored: Vec<Entry> = (0..600).map(|i| entry("a", i, "")).collect();
    let walk = |forward: bool| {
        let mut paging = Paging::new(TimeRange::new(Timestamp(0), Timestamp(1000)), forward, 30, 0).thinned(true);
        let mut all = Vec::new();
        while let Some(page) = paging.next_page().expect("no time fills a page") {
            let mut found = answer(&stored, &page, forward);
            let first = found.first().map_or(0, |e| e.at.0);
            found.retain(|e| (e.at.0 - first) % 10 == 0);
            all.extend(paging.take(&page, found, None).expect("no time fills a page").into_iter().map(|e| e.at.0));
        }
        all
    };
    assert_eq!(walk(false), (0..60).map(|i| 599 - 10 * i).collect::<Vec<_>>());
    assert_eq!(walk(true), (0..60).map(|i| 10 * i).collect::<Vec<_>>());
}
