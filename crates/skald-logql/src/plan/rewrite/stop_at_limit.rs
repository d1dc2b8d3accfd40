//! Reads a log query in rounds, in query direction, builds the nearest rows first, and stops at the limit.

#[cfg(test)]
mod tests {
    super::super::tests::same_answers_without!(StopAtLimit);
}
