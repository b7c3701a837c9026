#include <chrono>
#include <cstdint>
#include <cstdlib>
#include <set>
#include <sstream>
#include <string>

#include "tests/streams/until_terminated.hpp"

/// Gathers the numbers that each word of topic `numbers` comes with, by the minute, into `seen`, until SIGTERM:
///
///     streams_seen_numbers BOOTSTRAP APPLICATION_ID STATE_DIR COMMIT_INTERVAL_MS THREADS
///
/// A record is `WORD NUMBER`, a result `WORD@MINUTE` with `COUNT NUMBER...`: how many records came, and which.

/// What came of a word in a minute. Numbers that came twice count twice, and are there once.
struct seen_numbers {
  std::int64_t records = 0;
  std::set<std::int64_t> numbers;
};

template <>
struct moldau::serde<seen_numbers> {
  using value_type = seen_numbers;
  void write(const seen_numbers& value, std::vector<std::byte>& out) const {
    std::string text = std::to_string(value.records);
    for (const std::int64_t number : value.numbers) text += " " + std::to_string(number);
    serde<std::string>().write(text, out);
  }
  result<seen_numbers> read(bytes_view from) const {
    std::istringstream in{std::string(as_text(from))};
    seen_numbers out;
    in >> out.records;
    for (std::int64_t number = 0; in >> number;) out.numbers.insert(number);
    return out;
  }
};

int main(int argc, char** argv) {
  namespace ms = moldau::streams;
  using std::chrono_literals::operator""min;
  if (argc != 6) return 2;
  ms::builder flow({.watermarks = false});
  flow.stream<std::string, std::string>("numbers")
      .group_by([](const std::string& line) { return line.substr(0, line.find(' ')); })
      // What is read again after a kill is late, and must count all the same.
      .windowed(ms::tumbling(1min).grace(60min))
      .aggregate(seen_numbers{},
                 [](seen_numbers& sum, const std::string& line) {
                   ++sum.records;
                   sum.numbers.insert(std::stoll(line.substr(line.find(' '))));
                 },
                 {.name = "seen"})
      .to_stream()
      .map([](const ms::windowed<std::string>& of, const seen_numbers& sum) {
        return std::pair(of.key + "@" + std::to_string(of.start_ms / 60'000), sum);
      })
      .to("seen");
  return run_until_terminated(flow, {.application_id = argv[2],
                                     .bootstrap_servers = {argv[1]},
                                     .threads = static_cast<std::size_t>(std::atoi(argv[5])),
                                     .state_dir = argv[3],
                                     .guarantee = ms::guarantee::at_least_once,
                                     .commit_interval_ms = std::atoi(argv[4])});
}
