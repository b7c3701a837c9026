#pragma once

#include <memory>

#include "mongodb/client/connection_options.hpp"

namespace moldau::connectors::mongodb {

/// A stream's resume point is no longer in the oplog.
inline constexpr errc history_lost = errc::offset_out_of_range;
/// The oplog reaches back to a stream's resume token, but the stream doesn't have the token's event.
inline constexpr errc token_not_found = errc::not_found;

/// Whether a command that failed with this code of the server may succeed later.
[[nodiscard]] bool is_transient_code(std::int64_t code);

/// One libmongoc client with one session, for one thread. libmongoc finds the servers, logs in and reconnects.
///
/// Errors are retriable for outages and elections, `history_lost`, `token_not_found`, or fatal. They never show the
/// URI.
class connection {
 public:
  [[nodiscard]] static result<std::unique_ptr<connection>> open(const connection_options& options);
  connection(const connection&) = delete;
  connection& operator=(const connection&) = delete;
  ~connection();

  /// A server that suits the URI's read preference. A cursor's commands must all go to the same one.
  [[nodiscard]] result<std::uint32_t> select_server();
  /// Returns the reply, which is valid BSON. Server 0 is the primary.
  [[nodiscard]] result<std::string> run(const std::string& database, std::string_view command,
                                        std::uint32_t server = 0);
  /// Runs an insert, update or delete with the URI's write concern. The caller reads the reply's `writeErrors`.
  [[nodiscard]] result<std::string> write(const std::string& database, std::string_view command);

  /// Whether the URI and the server allow a `txnNumber`, by which the server recognises a repeated write.
  [[nodiscard]] bool has_retryable_writes() const { return has_retryable_writes_; }

 private:
  struct handles;

  connection();
  result<void> create_client(const connection_options& options);
  result<void> start_session();
  result<std::string> send(const std::string& database, std::string_view command, std::uint32_t server, bool is_write);

  std::unique_ptr<handles> handles_;
  bool has_retryable_writes_ = false;
};

}  // namespace moldau::connectors::mongodb
