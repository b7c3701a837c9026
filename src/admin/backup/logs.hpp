#pragma once

#include "admin/backup/workers.hpp"
#include "admin/copy/log/log_reader.hpp"

/// The two logs that backups and restores compare. Both block, so run their tasks with `copy::run_inline`.
namespace moldau::backup {

/// A partition of the cluster. A read up to a given offset fails unless it gets there.
class cluster_log final : public copy::log_reader {
 public:
  cluster_log(const surroundings& with, worker& by, topic_partition of, topic_id topic = {},
              std::int32_t fetch_bytes = 4 << 20)
      : log_reader(std::move(of)), with_(with), by_(by), topic_(topic), fetch_bytes_(fetch_bytes) {}

  /// With `read_committed`.
  [[nodiscard]] result<offset> find_offset(client::offset_spec which) const;
  rt::task<result<offset>> find_start() override { co_return find_offset(client::offset_spec::earliest()); }
  rt::task<result<offset>> find_end() override { co_return find_offset(client::offset_spec::latest()); }
  rt::task<result<fetched_batches>> fetch(offset from, offset until) override;

 private:
  const surroundings& with_;
  worker& by_;
  topic_id topic_;
  std::int32_t fetch_bytes_;
};

/// All records in a partition's pieces. The first piece may begin below the partition's start.
class saved_log final : public copy::log_reader {
 public:
  saved_log(archive& store, topic_partition of, const saved_partition& saved)
      : log_reader(std::move(of)), store_(store), saved_(saved) {}

  /// Whether the last piece that it has tried to read is missing or damaged.
  [[nodiscard]] bool is_damaged() const { return is_damaged_; }
  rt::task<result<offset>> find_start() override { co_return offset(0); }
  rt::task<result<offset>> find_end() override { co_return saved_.end; }
  rt::task<result<fetched_batches>> fetch(offset from, offset until) override;

 private:
  archive& store_;
  const saved_partition& saved_;
  bool is_damaged_ = false;
};

}  // namespace moldau::backup
