#pragma once

#include <cstdint>
#include <optional>
#include <string>

#include "binlog_stream.hpp"
#include "cdc/core/record_writer.hpp"

namespace moldau::connectors::cdc::mysql {

/// A row of a transaction.
struct row_place {
  /// Counts the transaction's rows events and statements from 1; 0 in Debezium's offsets.
  std::int64_t change = 0;
  /// Counts all events from the transaction's BEGIN, as Debezium does. It depends on `include.query`.
  std::int64_t event = 0;
  /// The index in its event; -1 is in front of the first row.
  std::int64_t row = 0;
};

/// Debezium's offset, with the additional keys `change`, `step`, `server` and `file_created`.
struct binlog_offset {
  log_position position = {};
  /// Of the server whose file `position` names; empty if unknown.
  std::string server_identity = {};
  /// The last row that was sent of the transaction that begins at `position`, and how much of it.
  std::optional<row_place> last_row = {};
  change_step step = change_step::complete;

  [[nodiscard]] static result<binlog_offset> parse(const value& stored, flavor server);
  /// How much of a row of that transaction was sent.
  [[nodiscard]] change_step sent_of(const row_place& place) const;
};

/// Makes the offsets of one position, whose parts it converts only once.
class offset_maker {
 public:
  offset_maker() = default;
  offset_maker(const log_position& position, const std::string& server_identity);

  [[nodiscard]] value between_transactions() const;
  [[nodiscard]] value during_snapshot() const;
  /// `position` must be the start of the row's transaction.
  [[nodiscard]] value after(const row_place& place, change_step step, std::int64_t time_s,
                            std::int64_t server_id) const;

 private:
  [[nodiscard]] value with(std::initializer_list<value::entry> more) const;

  std::size_t common_count_ = 0;
  /// The common entries, and scratch space behind them.
  mutable std::vector<value::entry> entries_;
};

}  // namespace moldau::connectors::cdc::mysql
