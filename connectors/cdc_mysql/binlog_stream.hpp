#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "compression.hpp"
#include "events.hpp"
#include "gtid_set.hpp"
#include "session.hpp"

namespace moldau::connectors::cdc::mysql {

/// A place between two transactions.
struct log_position {
  std::string file = {};
  std::uint64_t position = 4;
  /// The transactions before it, which identify the place on other servers too. Nothing without GTIDs.
  std::optional<gtid_set> gtids = {};
  /// When `file` was created, which tells it from a file of that name in another log. 0: unknown.
  std::int64_t file_created_s = 0;

  /// For messages.
  [[nodiscard]] std::string text() const;
};

/// The events of a binary log from some position on. Tests replace the server with this interface.
class event_stream {
 public:
  virtual ~event_stream() = default;

  /// Returns nothing after a short while without events. The event is valid until the next call. The events inside a
  /// compressed transaction are returned in its place.
  [[nodiscard]] virtual result<std::optional<event>> next() = 0;
  /// The file that is being read, and the position behind the last event.
  [[nodiscard]] virtual const std::string& file() const = 0;
  [[nodiscard]] virtual std::uint64_t position() const = 0;
  /// If true, `next` won't wait.
  [[nodiscard]] virtual bool has_input() const = 0;
};

struct dump_options {
  /// The id under which the server knows this replica. A second dump with the same id ends the first.
  std::uint32_t replica_id = 0;
  /// Ask MariaDB for the statement in front of its rows.
  bool wants_statements = false;
};

/// Turns `connection` into a replica. It starts at the GTIDs of `from` if it has some.
[[nodiscard]] result<std::unique_ptr<event_stream>> dump_binlog(session connection, const log_position& from,
                                                                const dump_options& options);

}  // namespace moldau::connectors::cdc::mysql
