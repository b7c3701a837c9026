#include "state_table.hpp"

#include <tuple>

#include "table.hpp"

namespace moldau::connectors::clickhouse {
namespace {

/// The row of a reset has no target, and counts for all streams of its partition.
std::string target_of(const stream_id& stream) {
  return quote_text(stream.table.table.empty() ? "" : stream.table.sql());
}

/// The CREATE statement's ON CLUSTER clause and engine.
struct state_placement {
  std::string on_cluster;
  std::string engine;
};

result<state_placement> choose_placement(server& on, const sink_options& options, bool needs_replication) {
  if (!needs_replication && options.cluster.empty()) return state_placement{"", "ReplacingMergeTree(step)"};
  MOLDAU_TRY_ASSIGN(const auto databases,
                    on.query("SELECT engine FROM system.databases WHERE name = " + quote_text(options.database)));
  // Such a database creates the table on all its replicas, and refuses a Keeper path.
  if (!databases.empty() && databases[0].at(0) == "Replicated")
    return state_placement{"", "ReplicatedReplacingMergeTree(step)"};
  // All shards share the path, and their replicas may have the same names.
  const auto macros = on.query("SELECT macro FROM system.macros WHERE macro = 'shard'");
  if (!macros && macros.error().retriable()) return std::unexpected(macros.error());
  // The user may lack the right to read the macros.
  const char* const replica = macros && !macros->empty() ? "'{shard}-{replica}'" : "'{replica}'";
  const std::string path = options.keeper_path + "/" + url_part(options.database) + "/" + url_part(options.state_table);
  return state_placement{options.cluster.empty() ? "" : " ON CLUSTER " + quote_name(options.cluster),
                         "ReplicatedReplacingMergeTree(" + quote_text(path) + ", " + replica + ", step)"};
}

}  // namespace

state_table::state_table(server& on, const sink_options& options)
    : server_(on), options_(options), name_{options.database, options.state_table} {}

result<void> state_table::prepare(bool needs_replication) {
  auto table = read_table(server_, name_);
  if (!table && table.error().code == errc::not_found) {
    MOLDAU_TRY_ASSIGN(const state_placement placement, choose_placement(server_, options_, needs_replication));
    MOLDAU_TRY(server_.execute(
        "CREATE TABLE IF NOT EXISTS " + name_.sql() + placement.on_cluster +
        " (connector String, topic String, kafka_partition Int32, target String, epoch Int64, step UInt64,"
        " begin_offset Int64, end_offset Int64, timestamp_max_ms Int64, token String) ENGINE = " +
        placement.engine +
        " ORDER BY (connector, topic, kafka_partition, target, epoch)"
        " SETTINGS non_replicated_deduplication_window = 10000"));
    table = read_table(server_, name_);
  }
  if (!table) return std::unexpected(table.error());
  if (table->columns.size() != 10 || table->columns[5].name != "step") {
    return connect::fatal(name_.sql() + " is not a state table of this connector. Name another one in zkDatabase");
  }
  if (needs_replication && !table->is_replicated()) {
    return connect::fatal("The target table is replicated, but the state table " + name_.sql() +
                          " isn't. Name another one in zkDatabase");
  }
  return check_deduplication(server_, *table);
}

result<batch_state> state_table::load(const stream_id& stream) {
  MOLDAU_TRY_ASSIGN(
      const auto rows,
      server_.query("SELECT toString(epoch), toString(step), toString(begin_offset), toString(end_offset),"
                    " toString(timestamp_max_ms), token FROM " +
                    name_.sql() + " WHERE connector = " + quote_text(options_.connector) + " AND topic = " +
                    quote_text(stream.topic) + " AND kafka_partition = " + std::to_string(stream.partition) +
                    " AND target IN ('', " + target_of(stream) +
                    ") ORDER BY epoch DESC, step DESC LIMIT 1 SETTINGS select_sequential_consistency = 1"));
  if (rows.empty()) return batch_state();
  const auto number = [&](std::size_t i) { return std::int64_t{std::stoll(rows[0].at(i))}; };
  return batch_state{number(0), number(1), number(2), number(3), number(4), rows[0].at(5)};
}

result<std::vector<connect::topic_offset>> state_table::load_positions() {
  std::vector<connect::topic_offset> out;
  if (const auto table = read_table(server_, name_); !table) {
    if (table.error().code == errc::not_found) return out;
    return std::unexpected(table.error());
  }
  MOLDAU_TRY_ASSIGN(const auto rows,
                    server_.query("SELECT topic, toString(kafka_partition), toString(end_offset) FROM " + name_.sql() +
                                  " FINAL WHERE connector = " + quote_text(options_.connector) +
                                  " ORDER BY epoch DESC, end_offset DESC LIMIT 1 BY topic, kafka_partition"));
  for (const server::row& one : rows) out.push_back({one.at(0), std::stoi(one.at(1)), std::stoll(one.at(2))});
  return out;
}

result<void> state_table::store(const stream_id& stream, const batch_state& state) {
  const std::string key = quote_text(options_.connector) + "," + quote_text(stream.topic) + "," +
                          std::to_string(stream.partition) + "," + target_of(stream) + "," +
                          std::to_string(state.epoch) + "," + std::to_string(state.step);
  return server_.execute("INSERT INTO " + name_.sql() + " VALUES (" + key + "," + std::to_string(state.begin) + "," +
                             std::to_string(state.end) + "," + std::to_string(state.timestamp_max_ms) + "," +
                             quote_text(state.token) + ")",
                         {{"async_insert", "0"}, {"insert_deduplicate", "1"}, {"insert_deduplication_token", key}});
}

result<batch_state> state_table::advance(const stream_id& stream, const batch_state& next) {
  MOLDAU_TRY(store(stream, next));
  MOLDAU_TRY_ASSIGN(batch_state latest, load(stream));
  if (std::tie(latest.epoch, latest.step) < std::tie(next.epoch, next.step)) {
    return connect::retriable("The state table " + name_.sql() +
                              " doesn't show its latest row: a replica is behind, or rows were deleted from it");
  }
  return latest;
}

result<void> state_table::forget_if_empty(const stream_id& stream, const batch_state& known,
                                          const std::function<result<bool>()>& starts_over) {
  // The steps are read first, so that a stream that another task has advanced meanwhile keeps its state.
  MOLDAU_TRY_ASSIGN(
      const auto streams,
      server_.query("SELECT topic, toString(kafka_partition), toString(epoch), toString(step) FROM " + name_.sql() +
                    " WHERE connector = " + quote_text(options_.connector) + " AND target = " + target_of(stream) +
                    " ORDER BY epoch DESC, step DESC LIMIT 1 BY topic, kafka_partition"
                    " SETTINGS select_sequential_consistency = 1"));
  MOLDAU_TRY_ASSIGN(const batch_state latest, load(stream));
  if (latest.step != known.step) return {};
  const auto rows =
      server_.query("SELECT '' FROM " + stream.table.sql() + " LIMIT 1 SETTINGS select_sequential_consistency = 1");
  if (!rows && rows.error().retriable()) return std::unexpected(rows.error());
  // The user may lack the right to read the table.
  if (!rows || !rows->empty()) return {};
  MOLDAU_TRY_ASSIGN(const bool is_replay, starts_over());
  if (!is_replay) return {};
  for (const server::row& one : streams) {
    MOLDAU_TRY(store({one.at(0), std::stoi(one.at(1)), stream.table},
                     {.epoch = std::stoll(one.at(2)), .step = std::stoll(one.at(3)) + 1}));
  }
  return {};
}

result<void> state_table::reset(const std::string& topic, std::int32_t partition) {
  if (const auto table = read_table(server_, name_); !table) {
    return table.error().code == errc::not_found ? result<void>() : std::unexpected(table.error());
  }
  const stream_id all{.topic = topic, .partition = partition, .table = {}};
  MOLDAU_TRY_ASSIGN(const batch_state last, load(all));
  MOLDAU_TRY(advance(all, {.epoch = last.epoch + 1}));
  return {};
}

}  // namespace moldau::connectors::clickhouse
