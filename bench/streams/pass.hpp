#pragma once

#include "bench/arguments.hpp"

namespace moldau::bench {

/// Runs --topology with the --properties file until it has processed --records records of the streams --input and
/// --second and --partial-results records of a repartition topic, closes it, and prints one line of JSON:
///
/// - `first_ms`: from the call that starts the application to its first record;
/// - `seconds`, `cpu_seconds`: from that record until everything is committed and closed;
/// - `peak_rss_mb`.
///
/// `--watermarks 1` turns watermarks on.
void run_pass(const arguments& given);

/// Writes --records records to --input at --bootstrap, 1,000 a second, while the topology `last_value` reads them.
/// Prints `median_ms`, from reading a record to its result. It takes --properties and --watermarks as above.
void measure_delay(const arguments& given);

}  // namespace moldau::bench
