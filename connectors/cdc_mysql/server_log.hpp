#pragma once

#include "binlog_options.hpp"
#include "cdc/core/captured_table.hpp"
#include "offsets.hpp"
#include "session.hpp"
#include "transaction_reader.hpp"

/// Questions to the server about its binary log.
namespace moldau::connectors::cdc::mysql {

/// A connection that is silent for this long, despite the heartbeats that it has asked for, is opened again.
inline constexpr std::int32_t stream_timeout_ms = 60'000;

/// Fails with the settings that the server lacks, or that keep changes of captured tables out of its log.
[[nodiscard]] result<void> check_log_settings(session& server, const capture_setup& setup);

/// The end of the log. The caller must keep writers out if it has to match a snapshot.
[[nodiscard]] result<log_position> current_position(session& server);
/// MariaDB: the position that matches the session's consistent snapshot.
[[nodiscard]] result<log_position> snapshot_position(session& server);
/// The same two without GTIDs, for which MariaDB scans a file. Outside a transaction, the second is the end of the
/// last commit that queries see.
[[nodiscard]] result<log_position> end_position(session& server);
[[nodiscard]] result<log_position> visible_position(session& server);
[[nodiscard]] result<log_position> oldest_position(session& server);

/// The value for `log_position::file_created_s`. Errors: `position_lost` if the server has no such file.
[[nodiscard]] result<std::int64_t> file_creation_time_s(const session& server, const binlog_options& options,
                                                        const std::string& file);

/// Reads a stored offset, and checks that this server can send its log from there. Errors: `position_lost` if not.
[[nodiscard]] result<binlog_offset> locate_offset(const value& stored, session& server, const binlog_options& options);

/// The log of the server that `server` is connected to. Opening it fails with a retriable error if the address leads to
/// another server by then.
[[nodiscard]] log_source log_of(const session& server, const binlog_options& options,
                                std::function<bool()> is_stopping);

}  // namespace moldau::connectors::cdc::mysql
