#pragma once

#include <cstddef>
#include <map>
#include <stop_token>
#include <unordered_map>
#include <utility>

#include "sql/query/read_context.hpp"
#include "sql/views/runner/definition.hpp"

namespace moldau::views {

/// Finds the records of a `latest` or `lookup` table that were overwritten before the view's creation. An ad-hoc query
/// never decodes them, so their faults must not stop a view either.
class overwritten_records {
 public:
  /// `of` must outlive it.
  overwritten_records(const definition& of, const client::consumer_options& consumer, std::stop_token stop)
      : definition_(of), reads_({.consumer = consumer}, std::move(stop)) {}

  /// It reads the partition's keys up to the definition's end, and remembers them.
  [[nodiscard]] result<bool> contains(const topic_partition& partition, const record_view& record);
  void clear() { scanned_.clear(); }

 private:
  struct last_offsets {
    offset scanned_from;
    /// By the digest of the key.
    std::unordered_map<std::size_t, offset> of_keys = {};
    offset of_truncation{0};
  };

  const definition& definition_;
  sql::read_context reads_;
  std::map<topic_partition, last_offsets> scanned_;
};

}  // namespace moldau::views
