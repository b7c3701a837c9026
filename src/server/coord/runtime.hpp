#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <functional>
#include <optional>
#include <span>
#include <vector>

#include "moldau/core/errc.hpp"
#include "moldau/core/ids.hpp"
#include "moldau/core/result.hpp"
#include "server/coord/record.hpp"

namespace moldau::coord {

/// What a coordinator keeps in its partition.
class state_machine {
 public:
  virtual ~state_machine() = default;
  /// Takes a record into the state: one just appended, or one met in replay. A tombstone has no value.
  virtual void apply(bytes_view key, std::optional<bytes_view> value, record_place place) = 0;
};

/// The replicated half of every coordinator: gathers what handlers write, hands it to its owner as batches, applies it
/// once it stands in the log, and calls back once it is committed.
///
/// Without I/O: the owner gives `append`, which only queues, and tells what has been committed. Not thread safe.
class runtime {
 public:
  /// Appends records as one batch and returns the offset after the last. On an error nothing was appended.
  using appender = std::function<result<offset>(std::span<const record>, transaction_writer)>;
  /// Gets `errc::none` once committed, otherwise why that will not happen.
  using callback = std::move_only_function<void(errc)>;

  struct write_options {
    /// Whether the records change the state by `apply`; a handler that has changed it already says no.
    bool apply = true;
    /// Whether all records must come into one batch.
    bool atomic = true;
    /// If set, the records are appended at once, as a transactional batch of their own.
    transaction_writer transaction{};
  };

  struct options {
    /// Bounds a batch.
    std::size_t batch_bytes_max = 1'048'588;
    /// Bounds what one write may take before compression, if that is more: whether the batch fits is then said by the
    /// appender (`errc::record_list_too_large`), which compresses it.
    std::size_t write_bytes_max = 0;
    /// How long a callback waits for its commit; then it gets `errc::request_timed_out`, whatever becomes of the write.
    std::int64_t commit_timeout_ms = 5000;
  };

  runtime(state_machine& machine, appender append, options options)
      : machine_(machine), append_(std::move(append)), options_(options) {}

  /// For the batches from here on.
  void limit(std::size_t batch_bytes_max, std::size_t write_bytes_max) {
    options_.batch_bytes_max = batch_bytes_max;
    options_.write_bytes_max = write_bytes_max;
  }
  /// What is larger is refused at once.
  [[nodiscard]] std::size_t write_bytes_max() const {
    return std::max(options_.write_bytes_max, options_.batch_bytes_max);
  }

  /// Takes the time in: before anything else that happens at it.
  void set_time(std::int64_t now_ms) { now_ms_ = now_ms; }
  /// Gives up waiting for commits that haven't come in their time.
  void expire();
  [[nodiscard]] std::optional<std::int64_t> next_deadline_ms() const;

  /// Gathers `records`; `done` is called when they are committed, or can't be, never from inside this call unless they
  /// are too large for any batch (`errc::record_list_too_large`) or belong to a transaction.
  void write(std::vector<record> records, write_options options, callback done);
  void write(std::vector<record> records, callback done) { write(std::move(records), {}, std::move(done)); }
  /// Calls `done` once all that was written before is committed: at once if it is.
  void after_writes(callback done);

  /// The owner has appended a marker that ends at `end`, after a `flush`: `after_writes` waits for it too.
  void appended_marker(offset end) { waiting_.push_back({end, now_ms_, nullptr}); }

  /// Appends what has been gathered.
  void flush();
  [[nodiscard]] bool has_gathered() const { return !gathered_.empty(); }
  /// The end of what has been appended and isn't committed yet.
  [[nodiscard]] std::optional<offset> uncommitted_end() const;
  /// The end of the oldest such batch.
  [[nodiscard]] std::optional<offset> oldest_uncommitted_end() const;

  /// Everything below `end` is committed.
  void committed(offset end);
  /// Nothing will be committed any more: everybody who waits gets `why`.
  void fail(errc why);

 private:
  struct gathered {
    std::vector<record> records;
    bool apply = true;
    callback done;
  };
  struct waiting {
    offset end;
    std::int64_t deadline_ms = 0;
    callback done;
  };

  void append_gathered(std::vector<gathered> now, transaction_writer transaction = {});

  state_machine& machine_;
  appender append_;
  options options_;
  std::int64_t now_ms_ = 0;
  std::vector<gathered> gathered_;
  std::size_t gathered_bytes_ = 0;
  std::deque<waiting> waiting_;
};

}  // namespace moldau::coord
