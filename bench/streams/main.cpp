// The programs of bench/streams.py:
//
//   bench_streams fill WORKLOAD --bootstrap B --topic T [--second 1]   writes one of a workload's inputs
//   bench_streams expect WORKLOAD                                      prints the digest of the right output
//   bench_streams digest --bootstrap B --topic T                       prints the digest of a topic's partition 0
//   bench_streams json --kind person|auction|bid --events N ...        prints Nexmark's events for bench/views.py
//   bench_streams pass | delay ...                                     see pass.hpp
//   bench_streams prompt ...                                           see prompt.hpp
//   bench_streams instance | increment | check-counts ...              see failover.hpp
//
// WORKLOAD is --topology NAME --keys N --records N [--key-bytes N] [--value-bytes N] --start-ms N,
// or for Nexmark --topology qN --events N --seed N --start-ms N.
// With --last-of key|window, `expect` and `digest` count only the last update of each key, or of each key in each
// window.

#include <fmt/format.h>

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <unordered_map>

#include "bench/streams/failover.hpp"
#include "bench/streams/nexmark/generator.hpp"
#include "bench/streams/nexmark/json_lines.hpp"
#include "bench/streams/nexmark/model.hpp"
#include "bench/streams/pass.hpp"
#include "bench/streams/prompt.hpp"
#include "bench/streams/topics.hpp"
#include "bench/streams/workload.hpp"

namespace moldau::bench {
namespace {

/// Depends on every record's key, value and timestamp. `digest` depends on their order too, `unordered_digest` doesn't.
class digest {
 public:
  explicit digest(const arguments& given) : last_of_(given.text("last-of", "")) {}

  void add(std::string_view key, std::string_view value, std::int64_t timestamp_ms) {
    const std::hash<std::string_view> hash;
    std::uint64_t of_record = 0;
    for (const std::uint64_t part :
         {std::uint64_t{hash(key)}, std::uint64_t{hash(value)}, static_cast<std::uint64_t>(timestamp_ms)}) {
      sum_ = mix(sum_, part);
      of_record = mix(of_record, part);
    }
    unordered_sum_ += mix(of_record, 0);
    ++records_;
    if (last_of_.empty()) return;
    const std::int64_t window = last_of_ == "window" ? timestamp_ms / window_ms : 0;
    last_updates_[mix(hash(key), 0) + static_cast<std::uint64_t>(window)] = mix(of_record, 0);
  }
  [[nodiscard]] std::string json_fields() const {
    if (!last_of_.empty()) {
      std::uint64_t sum = 0;
      for (const auto& [row, update] : last_updates_) sum += update;
      return fmt::format(R"("records": {}, "digest": "{:016x}")", last_updates_.size(), sum);
    }
    return fmt::format(R"("records": {}, "digest": "{:016x}", "unordered_digest": "{:016x}")", records_, sum_,
                       unordered_sum_);
  }

 private:
  static std::uint64_t mix(std::uint64_t sum, std::uint64_t part) {
    return (sum ^ (sum >> 29U) ^ part) * 0x9e3779b97f4a7c15U;
  }

  std::string last_of_;
  std::unordered_map<std::uint64_t, std::uint64_t> last_updates_;
  std::uint64_t records_ = 0;
  std::uint64_t sum_ = 0;
  std::uint64_t unordered_sum_ = 0;
};

void fill(const arguments& given) {
  const bool is_second = given.number("second", 0) != 0;
  write_topic(given.text("bootstrap"), given.text("topic"), [&](const record_sink& sink) {
    if (nexmark::is_query(given.text("topology"))) {
      nexmark::write_input(given.text("topology"), nexmark::generator::from(given), is_second, sink);
    } else {
      (is_second ? write_second_input : write_main_input)(workload::from(given), sink);
    }
  });
}

void print_expected(const arguments& given) {
  digest sum(given);
  const record_sink sink = std::bind_front(&digest::add, &sum);
  if (nexmark::is_query(given.text("topology"))) {
    const nexmark::record_totals totals =
        nexmark::write_results(given.text("topology"), nexmark::generator::from(given), sink);
    fmt::print("{{{}, \"input_records\": {}, \"partial_results\": {}}}\n", sum.json_fields(), totals.input_records,
               totals.partial_results);
  } else {
    write_expected_output(workload::from(given), sink);
    fmt::print("{{{}}}\n", sum.json_fields());
  }
}

void print_digest(const arguments& given) {
  digest sum(given);
  read_topic(given.text("bootstrap"), given.text("topic"), std::bind_front(&digest::add, &sum));
  fmt::print("{{{}}}\n", sum.json_fields());
}

}  // namespace
}  // namespace moldau::bench

int main(int argc, char** argv) {
  using namespace moldau::bench;
  const std::string_view command = argc > 1 ? argv[1] : "";
  const arguments given(argc, argv, 2);
  if (command == "fill") {
    fill(given);
  } else if (command == "expect") {
    print_expected(given);
  } else if (command == "digest") {
    print_digest(given);
  } else if (command == "json") {
    nexmark::print_json_lines(nexmark::generator::from(given), given.text("kind"));
  } else if (command == "pass") {
    run_pass(given);
  } else if (command == "delay") {
    measure_delay(given);
  } else if (command == "prompt") {
    measure_promptness(given);
  } else if (command == "instance") {
    run_instance(given);
  } else if (command == "increment") {
    write_increments(given);
  } else if (command == "check-counts") {
    check_counts(given);
  } else {
    give_up("the commands are fill, expect, digest, json, pass, delay, prompt, instance, increment and check-counts");
  }
}
