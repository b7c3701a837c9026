#pragma once

#include <map>
#include <string>
#include <utility>
#include <vector>

#include "moldau/connect/connector.hpp"

namespace moldau::connect {

/// Stands in for a worker in a connector's own tests: remembers what a task asks of it, and never waits.
///
///     test_worker worker;
///     worker.store(value::map({{"table", "t"}}), value::map({{"id", 7}}));
///     source_context context(worker.host());
///     my_task task;
///     ASSERT_TRUE(task.start(settings(my_task::definition(), {{"table", "t"}}), context));
class test_worker {
 public:
  test_worker() {
    host_ = {
        .self = this,
        .log = [](void* self, std::int32_t, abi::text line) { of(self).lines.emplace_back(detail::view(line)); },
        .is_stopping = [](void* self) { return of(self).is_stopping ? 1 : 0; },
        .wait =
            [](void* self, std::int64_t time_ms) {
              of(self).waited_ms += time_ms;
              return of(self).is_stopping ? 0 : 1;
            },
        .request_reconfiguration = [](void* self) { ++of(self).reconfigurations; },
        .fail = [](void* self, std::int32_t code,
                   abi::text message) { of(self).failures.push_back(to_error(code, message)); },
        .stored_offset =
            [](void* self, const abi::value* partition) {
              // A worker logs a task's warning, which arrives as such a query.
              const std::string_view warning = value::borrowed(*partition)["moldau.warning"].text();
              if (!warning.empty()) of(self).lines.emplace_back(warning);
              for (const auto& [key, offset] : of(self).stored) {
                if (key == value::borrowed(*partition)) return offset.share();
              }
              return abi::value{};
            },
        .pause = [](void* self, abi::text topic,
                    std::int32_t partition) { of(self).paused[{std::string(detail::view(topic)), partition}] = true; },
        .resume = [](void* self, abi::text topic,
                     std::int32_t partition) { of(self).paused.erase({std::string(detail::view(topic)), partition}); },
        .seek =
            [](void* self, const abi::partition_offset* to) {
              of(self).positions.push_back({std::string(detail::view(to->topic)), to->partition, to->offset});
            },
        .retry_after = [](void* self, std::int64_t time_ms) { of(self).retry_after_ms = time_ms; },
        .request_commit = [](void* self) { ++of(self).commits; },
        .report =
            [](void* self, const abi::record* which, std::int32_t code, abi::text message) {
              of(self).reported.emplace_back(detail::to_record(*which), to_error(code, message));
              return of(self).tolerates ? abi::outcome{} : detail::to_outcome(to_error(code, message));
            },
        .transactions = [](void* self) { return of(self).transactions; },
        .end_transaction =
            [](void* self, std::int32_t commit, std::int64_t record_index) {
              of(self).transaction_ends.push_back({commit != 0, record_index});
            },
        .is_preview = [](void* self) { return of(self).is_preview ? 1 : 0; }};
  }
  test_worker(const test_worker&) = delete;
  test_worker& operator=(const test_worker&) = delete;

  [[nodiscard]] const abi::host& host() const { return host_; }
  /// What `source_context::stored_offset` gives for a partition from now on.
  void store(value partition, value offset) {
    std::erase_if(stored, [&](const auto& one) { return one.first == partition; });
    stored.emplace_back(std::move(partition), std::move(offset));
  }

  bool is_stopping = false;
  bool is_preview = false;
  /// Whether `sink_context::report` lets the task go on.
  bool tolerates = true;
  std::vector<std::string> lines;
  std::vector<error> failures;
  std::vector<std::pair<value, value>> stored;
  std::map<std::pair<std::string, std::int32_t>, bool> paused;
  std::vector<topic_offset> positions;
  std::vector<std::pair<record, error>> reported;
  std::int64_t waited_ms = 0;
  std::int64_t retry_after_ms = -1;
  int reconfigurations = 0;
  int commits = 0;
  /// Set it to `task` to test a source with `transaction.boundary=connector`.
  abi::transaction_mode transactions = abi::transaction_mode::none;
  /// A source's request to commit or abort its transaction.
  struct transaction_end {
    bool is_commit = true;
    /// In the poll that asked for it; -1: after that poll.
    std::int64_t record_index = -1;

    friend bool operator==(const transaction_end&, const transaction_end&) = default;
  };
  std::vector<transaction_end> transaction_ends;

 private:
  static test_worker& of(void* self) { return *static_cast<test_worker*>(self); }
  static error to_error(std::int32_t code, abi::text message) {
    return {static_cast<errc>(code), std::string(detail::view(message))};
  }

  abi::host host_;
};

}  // namespace moldau::connect
