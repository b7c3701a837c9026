#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "binlog_stream.hpp"
#include "event_group.hpp"

namespace moldau::connectors::cdc::mysql {

/// One server's binary log. Only one of its streams is open at a time.
struct log_source {
  std::function<result<std::unique_ptr<event_stream>>(const log_position& from)> open;
  /// The names of its files, the oldest first.
  std::function<result<std::vector<std::string>>()> list_files;
  std::function<bool()> is_stopping;
};

/// Returns only changes that were committed, in the order of their commits.
///
/// The log also holds rows that ROLLBACK TO SAVEPOINT or XA ROLLBACK has undone, so each transaction is read to its end
/// before its first event is returned. One that doesn't fit in the buffer is then read from the server a second time.
/// After an error, make a new reader.
class transaction_reader {
 public:
  static constexpr std::size_t default_buffer_size = std::size_t{8} << 20U;

  enum class step : std::uint8_t {
    /// The server has sent nothing for a short while.
    idle,
    /// Events were read, but none can be returned yet.
    busy,
    begin,
    event,
    commit,
  };

  transaction_reader(log_source source, log_position from, std::size_t buffer_size = default_buffer_size)
      : source_(std::move(source)), position_(std::move(from)), group_(buffer_size), buffer_size_(buffer_size) {}

  [[nodiscard]] result<step> next();

  /// Behind the last transaction whose `commit` step was returned.
  [[nodiscard]] const log_position& position() const { return position_; }
  /// From `begin` to `commit`. For an XA transaction it is the group of its XA COMMIT.
  [[nodiscard]] const event_group& transaction() const { return group_; }
  /// The place of that transaction's first event.
  [[nodiscard]] log_position transaction_start() const {
    return {group_.file, group_.begin_position, position_.gtids, file_created_s_};
  }
  /// After an `event` step: the event, its file, and its number as Debezium counts.
  [[nodiscard]] const event& current() const { return current_; }
  [[nodiscard]] const std::string& current_file() const { return changes().file; }
  [[nodiscard]] std::int64_t current_index() const {
    return static_cast<std::int64_t>(next_index_) - 1 - static_cast<std::int64_t>(changes().body_index);
  }
  /// Whether the next step may have to wait for the server.
  [[nodiscard]] bool may_wait() const { return !is_replaying_ && (!stream_ || !stream_->has_input()); }

 private:
  [[nodiscard]] const event_group& changes() const { return prepared_changes_ ? *prepared_changes_ : group_; }
  [[nodiscard]] result<step> scan();
  [[nodiscard]] result<step> replay();
  [[nodiscard]] result<step> begin_replay();
  void advance();
  /// Searches the log backwards for the XA PREPARE that belongs to the current XA COMMIT.
  [[nodiscard]] result<event_group> find_prepared();
  [[nodiscard]] result<std::optional<event_group>> find_prepared_in(const std::string& file);

  log_source source_;
  log_position position_;
  std::unique_ptr<event_stream> stream_;
  /// Of the file that is being scanned.
  std::int64_t file_created_s_ = 0;
  event_group group_;
  std::size_t buffer_size_;
  /// XA transactions that await their outcome, by name.
  std::map<std::string, event_group> prepared_;
  std::optional<event_group> prepared_changes_;
  bool is_replaying_ = false;
  std::uint64_t next_index_ = 0;
  event current_;
};

}  // namespace moldau::connectors::cdc::mysql
