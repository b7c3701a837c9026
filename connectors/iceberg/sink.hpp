#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

#include "router.hpp"
#include "table_writer.hpp"

namespace moldau::connectors::iceberg {

/// Hands records to the writers of their tables, and commits all of them at each interval.
///
/// Tasks don't coordinate: each commits its own partitions (`commit.hpp`). The group's offsets never pass a record that
/// a table lacks, and each table skips what it holds. So every recovery is the same: discard all and read again.
class sink_task final : public connect::sink_task {
 public:
  result<void> start(const connect::settings& with, connect::sink_context& context) override;
  void start_with(sink_options options, connect::sink_context& context, services with);
  result<void> open(std::span<const connect::topic_offset> partitions) override;
  result<void> put(std::span<const connect::record> records) override;
  result<std::vector<connect::topic_offset>> pre_commit(std::vector<connect::topic_offset> handed_over) override;
  void close(std::span<const connect::topic_offset> partitions) override;

  [[nodiscard]] std::size_t held_bytes() const;

 private:
  void note_offsets(std::span<const connect::record> records);
  result<void> write(std::span<const connect::record> records);
  result<void> write(const connect::record& one, std::span<const connect::record> following);
  result<void> free_memory();
  result<void> commit_tables();
  /// Commits if the interval has passed, and otherwise asks to be called again.
  result<void> commit_if_due();
  [[nodiscard]] bool has_uncommitted() const;
  /// Drops the writers, and goes back to the records that they held.
  void discard();
  void seek_to_unsafe();
  void warn_of_global_deletes(const std::string& table);

  sink_options options_;
  connect::sink_context* context_ = nullptr;
  services services_;
  std::optional<table_router> router_;
  std::optional<replay_guard> replays_;
  std::map<std::string, table_writer> writers_;
  std::set<std::string> warned_tables_;
  std::set<std::string> logged_warnings_;
  std::size_t held_bytes_ = 0;
  /// The first offset of each partition that some table may lack.
  std::map<source_partition, std::int64_t> unsafe_from_;
  /// A seek outside of `put` takes effect late, so the next `put` may still bring records from after the gap.
  bool must_seek_ = false;
  /// It outlives `discard`, so that failures and rebalances can't postpone the commit.
  std::optional<std::int64_t> commit_time_ms_;
};

}  // namespace moldau::connectors::iceberg
