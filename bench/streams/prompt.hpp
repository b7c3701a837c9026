#pragma once

#include "bench/arguments.hpp"

namespace moldau::bench {

/// Runs --topology with the defaults and the --properties file. It sends --records single records to --input at
/// --bootstrap, each after a pause that leaves all partitions idle, and reads their committed results from --output.
/// Prints `median_ms`:
///
/// - `sum`, `join`: from the record's timestamp to its result. The join's table is --second;
/// - `silence`: from the end of the silence that the record's key is allowed, to its alert.
void measure_promptness(const arguments& given);

}  // namespace moldau::bench
