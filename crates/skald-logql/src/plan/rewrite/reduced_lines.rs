//! For columnar lines, reads only the fields and captures that stages use.
//!
//! Its equivalence test needs columnar storage, so it is in `skald-querier`, `evaluate/columnar/tests.rs`.

use crate::exec::{
    Comparison, Condition, FieldParser, FieldUse, Hints, LineMatcher, LineNeed, PathPart, Probe, Reduction, Step, Test, is_plain_name,
};

/// `result` is the line data that the pipeline's consumer needs.
pub(super) fn reduction(line_filters: &[LineMatcher], steps: &[Step], hints: &Hints, result: LineNeed) -> Reduction {
    if !steps.iter().any(Step::reads_line) {
        if let (LineNeed::None, Some(literals)) = (result, literals(line_filters)) {
            return literals;
        }
        let excluded = Probe::any(line_filters.iter().map(|filter| filter.excluded().clone()));
        let suffices = result == LineNeed::None && !line_filters.is_empty() && !excluded.is_anything();
        return if suffices { Reduction::EmptyUnless(excluded) } else { Reduction::None };
    }
    let names_its_fields = |step: &Step| match step {
        Step::Json | Step::Logfmt(_) => hints.required.is_some(),
        _ => reads_fields(step) || !step.reads_line(),
    };
    if result == LineNeed::None && line_filters.is_empty() {
        let mut fields = field_use(steps, hints);
        hints.required.iter().flatten().for_each(|name| fields.add(name));
        if steps.iter().all(names_its_fields) {
            return Reduction::Fields(fields);
        }
        if let [Step::Pattern(parser)] = steps.iter().filter(|step| step.reads_line()).collect::<Vec<_>>()[..] {
            return parser.reduction(|label| hints.required.is_none() || fields.has_name(label));
        }
    }
    let plain = steps.iter().take_while(|step| reads_fields(step) || matches!(step, Step::Filter(_) | Step::Drop(_) | Step::Keep(_)));
    match steps[..plain.count()].iter().rposition(|step| matches!(step, Step::Filter(_))) {
        Some(last) if steps[..last].iter().any(reads_fields) => Reduction::FieldsFirst(field_use(&steps[..=last], hints)),
        _ => Reduction::None,
    }
}

/// `None` unless there are filters, and all look for literals with the same regard for case.
fn literals(line_filters: &[LineMatcher]) -> Option<Reduction> {
    let all = line_filters.iter().map(LineMatcher::literals).collect::<Option<Vec<_>>>()?.concat();
    let ignore_case = all.first()?.1;
    let literals = all.into_iter().map(|(text, folds)| (folds == ignore_case).then_some(text)).collect::<Option<_>>()?;
    Some(Reduction::Literals { literals, ignore_case })
}

fn reads_fields(step: &Step) -> bool {
    matches!(step, Step::Json | Step::JsonPaths(_) | Step::Logfmt(_) | Step::LogfmtKeys { .. })
}

fn field_use(steps: &[Step], hints: &Hints) -> FieldUse {
    let mut fields = FieldUse { steps: steps.len(), comparisons: comparisons(steps), ..FieldUse::default() };
    hints.early.iter().for_each(|(name, _)| fields.add(name));
    let key = |part: &PathPart| if let PathPart::Key(key) = part { Some(key.clone()) } else { None };
    for step in steps {
        fields.has_logfmt |= matches!(step, Step::Logfmt(_) | Step::LogfmtKeys { .. });
        match step {
            Step::Filter(condition) => condition.each_name(&mut |name| fields.add(name)),
            Step::JsonPaths(paths) => fields.paths.extend(paths.iter().map(|(_, path)| path.iter().map_while(key).collect())),
            Step::LogfmtKeys { keys, .. } => keys.iter().flat_map(|(name, key)| [name, key]).for_each(|name| fields.add(name)),
            _ => {}
        }
    }
    fields
}

/// The numeric filters directly after the first parser.
fn comparisons(steps: &[Step]) -> Vec<Comparison> {
    let mut steps = steps.iter().skip_while(|step| matches!(step, Step::Filter(_)));
    let parser = match steps.next() {
        Some(Step::Json) => FieldParser::Json,
        Some(Step::Logfmt(_)) => FieldParser::Logfmt,
        _ => return Vec::new(),
    };
    let filters = steps.map_while(|step| if let Step::Filter(condition) = step { Some(condition) } else { None });
    let comparison = |condition: &Condition| match condition {
        Condition::One { name, test: Test::Number { op, value, .. } } if is_plain_name(name) => {
            Some(Comparison { parser, name: name.clone(), op: *op, value: *value })
        }
        _ => None,
    };
    filters.flat_map(Condition::conjuncts).filter_map(comparison).collect()
}
