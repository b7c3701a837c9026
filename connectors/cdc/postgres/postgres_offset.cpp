#include "cdc/postgres/postgres_offset.hpp"

#include "cdc/core/change_reader.hpp"

namespace moldau::connectors::cdc {

result<postgres_offset> postgres_offset::from(const value& offset) {
  postgres_offset out;
  if (offset.is_null()) return out;
  const auto position = [&](std::string_view key) { return static_cast<lsn>(offset[key].integer()); };
  if (offset["lsn"].integer() <= 0) return fatal("The connector's stored offset has no lsn");
  const std::string_view type = offset["messageType"].text();
  // Without a type, it is a snapshot's offset, or one that a person has written.
  out.committed = type.empty() && position("lsn_commit") == 0 ? position("lsn") : position("lsn_commit");
  out.time_us = offset["ts_usec"].integer();
  out.newest_time_us = offset["moldau_newest_usec"].integer();
  out.last_commit = position("moldau_last_commit");
  out.log_identity = offset["moldau_log"];
  out.table_shapes = offset["moldau_tables"];
  for (std::string_view rest = offset[new_tables_key].text(); !rest.empty();) {
    const auto oid = parse<std::uint32_t>(take_until(rest, ','));
    if (!oid) return fatal("The connector's stored offset has a malformed " + std::string(new_tables_key));
    out.new_tables.push_back(*oid);
  }
  if (type.empty() || type == "COMMIT" || offset["txId"].is_null()) return out;
  out.xid = static_cast<std::uint32_t>(offset["txId"].integer());
  out.message_type = type;
  out.change = position("lsn");
  const value& count = offset["lsn_events_processed"];
  // Debezium doesn't count messages, and its older releases count nothing.
  out.count = count.is_null() ? 1 : std::max<std::int64_t>(count.integer(), 0);
  if (type == "MESSAGE") out.count = std::min<std::int64_t>(out.count, 1);
  out.step = static_cast<change_step>(std::clamp<std::int64_t>(offset["moldau_step"].integer(), 0, 3));
  if (type == "BEGIN") {
    out.count = 0;
    out.step = change_step::transaction_start;
  }
  return out;
}

value postgres_offset::to_value() const {
  static const value keys[] = {"lsn",         "lsn_proc",      "lsn_commit",           "ts_usec",
                               "messageType", "txId",          "lsn_events_processed", "moldau_step",
                               "moldau_log",  "moldau_tables", "moldau_newest_usec",   "moldau_last_commit"};
  static const value commit_type = "COMMIT";
  const auto position = static_cast<std::int64_t>(xid ? change : committed);
  value::entry entries[std::size(keys)] = {{keys[0], position},
                                           {keys[1], position},
                                           {keys[2], static_cast<std::int64_t>(committed)},
                                           {keys[3], time_us},
                                           {keys[4], xid ? message_type : commit_type},
                                           {keys[5], std::int64_t{xid.value_or(0)}},
                                           {keys[6], count},
                                           {keys[7], static_cast<std::int64_t>(step)}};
  std::size_t size = !xid ? 5 : step == change_step::none ? 7 : 8;
  if (!log_identity.is_null()) entries[size++] = {keys[8], log_identity};
  if (!table_shapes.is_null()) entries[size++] = {keys[9], table_shapes};
  constexpr std::int64_t usual_disorder_us = 1'000'000;
  if (newest_time_us > time_us + usual_disorder_us) entries[size++] = {keys[10], newest_time_us};
  if (last_commit != 0) entries[size++] = {keys[11], static_cast<std::int64_t>(last_commit)};
  return value::map(std::span(entries).first(size));
}

value postgres_offset::to_snapshot_value(bool is_complete) const {
  value plain = to_value();
  if (is_complete) return plain;
  std::vector<value::entry> entries = {{"snapshot", "INITIAL"}, {"snapshot_completed", false}};
  std::vector<std::string> oids;
  for (const std::uint32_t oid : new_tables) oids.push_back(std::to_string(oid));
  if (!oids.empty()) entries.emplace_back(new_tables_key, join(oids, ","));
  for (std::size_t i = 0; i < plain.map_size(); ++i) entries.emplace_back(plain.map_key(i), plain.map_value(i));
  return value::map(entries);
}

change_step postgres_offset::sent_of(lsn position, std::int64_t ordinal) const {
  if (position != change) return position < change ? change_step::complete : change_step::none;
  if (ordinal <= count) return change_step::complete;
  return ordinal - 1 == count ? step : change_step::none;
}

}  // namespace moldau::connectors::cdc
