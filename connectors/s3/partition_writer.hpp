#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "commit_record.hpp"
#include "moldau/connect/connector.hpp"
#include "object_upload.hpp"
#include "record_router.hpp"
#include "sink_config.hpp"

namespace moldau::connectors::s3 {

/// Writes the records of one Kafka partition, each of them once.
///
/// Records gather in a batch: a range of offsets with one open object for each folder. A commit has three steps:
///
/// 1. Upload all parts. Nothing is visible yet.
/// 2. Replace the partition's commit record, if nobody else has since it was read. This decides the commit.
/// 3. Complete the uploads.
///
/// The partition's next owner reads the commit record, repeats step 3 and goes on after the batch. So a batch may end
/// anywhere, also by the clock or for lack of memory, and a replaced task that still runs can't commit the same
/// offsets.
///
/// After a retriable error, call `expect_repeats` and hand over the same records. After an error for which
/// `needs_restart` holds, call `restart`.
class partition_writer {
 public:
  struct shared {
    const sink_options& options;
    upload_pool& pool;
    record_router& router;
    connect::sink_context& context;
  };

  partition_writer(shared with, std::string topic, std::int32_t partition);

  result<void> add(const connect::record& one, std::int64_t now_ms);
  /// Commits the batch if its time has come, or if an earlier commit was interrupted.
  result<void> commit_if_due(std::int64_t now_ms);
  /// Uploads a part early, or else commits the batch. Returns true for a commit.
  result<bool> free_memory();
  /// Gives up the batch, and aborts its uploads unless they may be committed.
  result<void> discard();

  /// Another task has committed, or an upload is gone.
  [[nodiscard]] static bool needs_restart(const error& why);
  /// Drops the batch. The next record reads the commit record again.
  void restart();
  /// Asks the worker for the records that `restart` dropped. Only for `put`.
  void rewind();
  /// A `put` begins, so an earlier seek has taken effect.
  void begin_put() { awaits_seek_ = false; }
  /// Records that were added may come again.
  void expect_repeats() { may_repeat_ = true; }
  /// The worker goes back to the last safe offset by itself.
  void expect_rewind();

  /// The lowest offset that was handed over and isn't in a visible object.
  [[nodiscard]] std::optional<std::int64_t> unwritten_from() const { return unwritten_from_; }
  /// Zero while a lost batch is written again, which must not be cut.
  [[nodiscard]] std::size_t freeable_bytes() const;
  [[nodiscard]] bool has_deadline() const { return !batch_.folders.empty() && batch_.deadline_ms.has_value(); }

 private:
  enum class phase : std::uint8_t {
    /// The commit record hasn't been read.
    unloaded,
    /// The next record should be the commit record's last one.
    verifying,
    writing,
  };
  /// One object for each of `sink_options::streams`; tombstones have none for values.
  using folder_objects = std::vector<std::unique_ptr<object_upload>>;
  struct batch {
    std::map<std::string, folder_objects, std::less<>> folders;
    /// The folder of the last record.
    const std::pair<const std::string, folder_objects>* current = nullptr;
    std::int64_t record_count = 0;
    std::int64_t first_offset = 0;
    std::int64_t last_offset = 0;
    std::int64_t last_timestamp_ms = -1;
    std::int64_t first_time_ms = 0;
    std::optional<std::int64_t> deadline_ms;
    /// Unset until a record that isn't a tombstone has come.
    std::optional<connect::schema> value_schema;
    /// The last record's.
    connect::schema key_schema;
    /// A commit has begun, so no record may be added.
    bool is_sealed = false;
    /// The commit record names this batch, or may name it.
    bool may_be_recorded = false;
    bool is_recorded = false;
  };

  /// Returns false if the record is to be skipped.
  result<bool> admit(const connect::record& one);
  result<void> recover(const connect::record& arrived);
  /// Moves `start` to the offset to read next. Returns true if that record is only read to verify it.
  result<bool> choose_start(bool is_published, std::int64_t& start);
  result<bool> verify(const connect::record& one);
  /// Forgets the last batch, and chooses names that no other topic of this name has used.
  result<void> start_generation(std::int64_t lowest);
  /// The start of the keys that the record's topic gets.
  [[nodiscard]] std::string topic_prefix(const connect::record& one) const;
  /// Other connectors may write the same names, so this looks only at this one's folders for the topic of `arrived`.
  void abort_abandoned_uploads(const connect::record& arrived);
  void seek(std::int64_t offset);

  [[nodiscard]] bool is_rewriting() const { return next_offset_ <= rewrite_until_; }
  [[nodiscard]] bool ends_batch(const connect::record& one, const routed_record& routed) const;
  result<void> append(const connect::record& one, const routed_record& routed, std::int64_t now_ms);
  result<void> open_folder(const connect::record& one, const routed_record& routed);
  result<void> send_full_parts();
  result<void> commit();
  /// Returns false if an upload is lost.
  result<bool> publish();
  result<void> tag(const finished_upload& one);
  void log(connect::severity how, const std::string& text) const;

  shared with_;
  std::string topic_;
  std::int32_t partition_;
  phase phase_ = phase::unloaded;
  stored_commit stored_;
  batch batch_;
  std::int64_t next_offset_ = 0;
  std::optional<std::int64_t> unwritten_from_;
  /// The end of a lost batch. Writing it in one piece again gives its objects the same names.
  std::int64_t rewrite_until_ = -1;
  bool is_first_batch_ = true;
  bool awaits_seek_ = false;
  bool may_repeat_ = false;
};

}  // namespace moldau::connectors::s3
