#include "offsets.hpp"

namespace moldau::connectors::cdc::mysql {

namespace {

/// Offsets that were set by hand may have numbers as text.
std::int64_t offset_number(const value& one) {
  return one.kind() == value_kind::string ? parse<std::int64_t>(one.text()).value_or(0) : one.integer();
}

struct offset_keys {
  value file = "file";
  value pos = "pos";
  value gtids = "gtids";
  value server = "server";
  value file_created = "file_created";
  value change = "change";
  value event = "event";
  value row = "row";
  value step = "step";
  value ts_sec = "ts_sec";
  value server_id = "server_id";
};

const offset_keys& offset_key() {
  static const offset_keys all;
  return all;
}

}  // namespace

result<binlog_offset> binlog_offset::parse(const value& stored, flavor server) {
  binlog_offset out{.position = {.file = std::string(stored["file"].text())},
                    .server_identity = std::string(stored["server"].text())};
  if (!stored["gtids"].is_null()) {
    result<gtid_set> gtids = gtid_set::parse(stored["gtids"].text(), server);
    if (!gtids) return fatal("The connector's offset can't be used: " + gtids.error().message);
    out.position.gtids = *std::move(gtids);
  }
  const std::int64_t position = offset_number(stored["pos"]);
  if ((out.position.file.empty() || position < 4) && (!out.position.gtids || out.position.gtids->empty())) {
    return fatal("The connector's offset needs either gtids, or a file and a pos of at least 4");
  }
  out.position.position = static_cast<std::uint64_t>(std::max<std::int64_t>(position, 4));
  out.position.file_created_s = offset_number(stored["file_created"]);
  // Debezium's `event` and `row` count the events, and then the rows of the next event, that were sent. Between
  // transactions its `event` is 0 or 1.
  const std::int64_t events = offset_number(stored["event"]);
  const std::int64_t rows = std::max<std::int64_t>(offset_number(stored["row"]), 0);
  if (rows > 0 || events > 1)
    out.last_row = {.change = offset_number(stored["change"]), .event = events, .row = rows - 1};
  const std::int64_t step = offset_number(stored["step"]);
  if (step > 0 && step < static_cast<std::int64_t>(change_step::complete)) out.step = static_cast<change_step>(step);
  return out;
}

change_step binlog_offset::sent_of(const row_place& place) const {
  if (!last_row) return change_step::none;
  const auto order = last_row->change > 0
                         ? std::pair(place.change, place.row) <=> std::pair(last_row->change, last_row->row)
                         : std::pair(place.event, place.row) <=> std::pair(last_row->event, last_row->row);
  return order < 0 ? change_step::complete : order == 0 ? step : change_step::none;
}

offset_maker::offset_maker(const log_position& position, const std::string& server_identity) {
  const offset_keys& key = offset_key();
  entries_ = {{key.file, position.file},
              {key.pos, static_cast<std::int64_t>(position.position)},
              {key.server, server_identity}};
  if (position.gtids) entries_.emplace_back(key.gtids, position.gtids->text());
  if (position.file_created_s != 0) entries_.emplace_back(key.file_created, position.file_created_s);
  common_count_ = entries_.size();
}

value offset_maker::with(std::initializer_list<value::entry> more) const {
  entries_.resize(common_count_);
  entries_.insert(entries_.end(), more);
  return value::map(entries_);
}

value offset_maker::between_transactions() const {
  return with({});
}

value offset_maker::during_snapshot() const {
  return with({{"snapshot", "INITIAL"}, {"snapshot_completed", false}});
}

value offset_maker::after(const row_place& place, change_step step, std::int64_t time_s, std::int64_t server_id) const {
  const offset_keys& key = offset_key();
  return with({{key.change, place.change},
               {key.event, place.event},
               {key.row, place.row + 1},
               {key.step, static_cast<std::int64_t>(step)},
               {key.ts_sec, time_s},
               {key.server_id, server_id}});
}

}  // namespace moldau::connectors::cdc::mysql
