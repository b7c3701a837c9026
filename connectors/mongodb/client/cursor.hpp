#pragma once

#include "mongodb/client/connection.hpp"

namespace moldau::connectors::mongodb {

/// A server's cursor, with one batch in memory. Unlike libmongoc's cursors it shows where a batch ends, so a task can
/// return its records before it waits for more.
class cursor {
 public:
  /// The size of a batch while nothing is known of the documents' sizes.
  static constexpr std::int32_t first_batch_size = 16;

  /// `through` must outlive the cursor.
  cursor(connection& through, std::string database) : connection_(through), database_(std::move(database)) {}
  cursor(const cursor&) = delete;
  cursor& operator=(const cursor&) = delete;

  /// Runs a command that returns a cursor.
  [[nodiscard]] result<void> open(std::string_view command);
  /// Replaces the batch, by a smaller one than `batch_size` if the documents are large. A change stream waits up to
  /// `await_ms` for its first event; other cursors need 0.
  [[nodiscard]] result<void> fetch(std::int32_t batch_size, std::int64_t await_ms);
  /// Frees the server's cursor. Don't call it after an error, since it may wait for an unreachable server.
  void close();

  /// The batch's next document, valid until the next `fetch`. Missing at the batch's end.
  [[nodiscard]] bson_view next();
  [[nodiscard]] bool is_batch_read() const { return !*at_; }
  /// Whether no further batch will come.
  [[nodiscard]] bool is_closed() const { return id_ == 0; }
  /// The latest reply.
  [[nodiscard]] bson_view reply() const { return bson_view::of(reply_); }

 private:
  result<void> run(std::string_view command, std::string_view batch_name);

  connection& connection_;
  std::string database_;
  std::string collection_;
  std::uint32_t server_ = 0;
  std::int64_t id_ = 0;
  std::string reply_;
  bson_view::iterator at_;
  std::size_t read_count_ = 0;
  std::size_t fitting_count_ = first_batch_size;
};

/// Leaves out views, time series and system collections, which change streams don't cover.
[[nodiscard]] result<std::vector<std::string>> list_collections(connection& through, const std::string& database);
/// Leaves out the server's own databases.
[[nodiscard]] result<std::vector<std::string>> list_databases(connection& through);

}  // namespace moldau::connectors::mongodb
