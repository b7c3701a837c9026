#include "cdc/core/record_writer.hpp"

#include <random>

namespace moldau::connectors::cdc {

namespace {

std::string random_uuid() {
  std::random_device source;
  std::string out = "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx";
  for (char& one : out) {
    if (one == 'x') one = "0123456789abcdef"[source() % 16];
  }
  return out;
}

const value& operation_value(char letter) {
  static const value all[] = {"c", "u", "d", "t", "r"};
  return all[std::string_view("cudtr").find(letter)];
}

/// Unlike `==`, NaN equals NaN.
bool same_key(const value& one, const value& other) {
  return std::ranges::equal(one.items(), other.items(), [](const value& left, const value& right) {
    return left == right || (std::isnan(left.number()) && std::isnan(right.number()));
  });
}

}  // namespace

schema common_source_schema(std::string_view connector) {
  const schema snapshot =
      debezium_schema(schema_type::string, "data.Enum")
          .parameter("allowed", "true,first,first_in_data_collection,last_in_data_collection,last,false,incremental")
          .with_default("false");
  return debezium_schema(schema_type::structure, "connector." + std::string(connector) + ".Source")
      .field("version", schema::string())
      .field("connector", schema::string())
      .field("name", schema::string())
      .field("ts_ms", schema::int64())
      .field("snapshot", snapshot.optional())
      .field("db", schema::string())
      .field("sequence", schema::string().optional())
      .field("ts_us", schema::int64().optional())
      .field("ts_ns", schema::int64().optional());
}

record_writer::record_writer(const capture_options& options, std::string_view connector)
    : options_(options), partition_(value::map({{"server", options.prefix}})) {
  if (!options.has_context_headers) return;
  context_headers_ = {{"__debezium.context.connectorLogicalName", schema::string(), options.prefix},
                      {"__debezium.context.taskId", schema::string(), "0"},
                      {"__debezium.context.connectorName", schema::string(), connector},
                      {"__debezium.context.runId", schema::string(), random_uuid()}};
}

std::vector<record> record_writer::take(const connect::source_context& context) {
  if (!is_in_transaction_ || !has_open_records_) {
    if (!records_.empty() || committed_count_) context.commit_transaction();
  } else if (committed_count_.value_or(0) > 0) {
    context.commit_transaction_after(*committed_count_ - 1);
  }
  committed_count_.reset();
  input_bytes_ = 0;
  std::vector<record> out = std::exchange(records_, {});
  records_.reserve(out.size());
  return out;
}

void record_writer::set_offset_entry(std::string_view key, value content) {
  std::erase_if(offset_entries_, [&](const value::entry& one) { return one.first.text() == key; });
  if (!content.is_null()) offset_entries_.emplace_back(key, std::move(content));
}

value record_writer::with_offset_entries(value offset) const {
  if (offset.is_null() || offset_entries_.empty()) return offset;
  std::vector<value::entry> entries;
  entries.reserve(offset.map_size() + offset_entries_.size());
  for (std::size_t i = 0; i < offset.map_size(); ++i) entries.emplace_back(offset.map_key(i), offset.map_value(i));
  entries.insert(entries.end(), offset_entries_.begin(), offset_entries_.end());
  return value::map(entries);
}

record& record_writer::append(const std::string& topic, value offset) {
  offset = with_offset_entries(std::move(offset));
  record& out = records_.emplace_back();
  out.topic = topic;
  out.source_partition = partition_;
  if (!offset.is_null()) last_offset_ = offset;
  out.source_offset = std::move(offset);
  has_open_records_ = has_open_records_ || is_in_transaction_;
  return out;
}

void record_writer::restore_key_schemas(const value& offset) {
  key_schemas_.restore(offset);
  set_offset_entry(key_schemas::offset_key, key_schemas_.stored());
}

record& record_writer::append_row(const captured_table& table, value key, value offset) {
  if (!key.is_null() && table.take_is_key_schema_new() && key_schemas_.note(table)) {
    set_offset_entry(key_schemas::offset_key, key_schemas_.stored());
  }
  record& out = append(table.topic(), std::move(offset));
  if (!key.is_null()) out.key_schema = table.key_schema();
  out.key = std::move(key);
  out.headers = context_headers_;
  return out;
}

value record_writer::envelope(const captured_table& table, const value& operation, const value& before,
                              const value& after, const value& source, const value& transaction) const {
  const std::int64_t now_ns = wall_time_ns();
  return value::structure(table.envelope_schema(),
                          {before, after, source, transaction, operation, now_ns / 1'000'000, now_ns / 1000, now_ns});
}

void record_writer::add_truncation(const captured_table& table, const value& source) {
  record& out = append_row(table, {}, {});
  out.value_schema = table.envelope_schema();
  out.value = envelope(table, "t", {}, {}, source, {});
}

void record_writer::begin_transaction() {
  is_in_transaction_ = true;
  event_count_ = 0;
  collection_counts_.clear();
}

void record_writer::end_transaction(const change_position& at) {
  if (event_count_ > 0) add_transaction_record(true, at, change_step::complete);
  last_commit_ms_ = at.commit_time_ms();
  if (has_open_records_) committed_count_ = records_.size();
  is_in_transaction_ = false;
  has_open_records_ = false;
  event_count_ = 0;
}

value record_writer::join_transaction(const std::string& collection, const change_position& at) {
  if (!options_.has_transaction_metadata || !is_in_transaction_) return {};
  if (++event_count_ == 1 && at.already_sent() == change_step::none) {
    add_transaction_record(false, at, change_step::transaction_start);
  }
  return value::structure(transaction_block_schema(),
                          {at.transaction_id(), event_count_, ++collection_counts_[collection]});
}

value record_writer::transaction_of(const captured_table& table, const change_position& at) {
  return options_.has_transaction_metadata ? join_transaction(table.id().text(), at) : value();
}

void record_writer::add_transaction_record(bool is_end, const change_position& at, change_step step) {
  static const schema key_schema =
      debezium_schema(schema_type::structure, "connector.common.TransactionMetadataKey").field("id", schema::string());
  static const schema collection_schema = schema::structure("event.collection")
                                              .versioned(1)
                                              .optional()
                                              .field("data_collection", schema::string())
                                              .field("event_count", schema::int64());
  static const schema value_schema =
      debezium_schema(schema_type::structure, "connector.common.TransactionMetadataValue")
          .field("status", schema::string())
          .field("id", schema::string())
          .field("event_count", schema::int64().optional())
          .field("data_collections", schema::array(collection_schema).optional())
          .field("ts_ms", schema::int64());
  std::vector<value> collections;
  collections.reserve(collection_counts_.size());
  for (const auto& [name, count] : collection_counts_) {
    collections.push_back(value::structure(collection_schema, {name, count}));
  }
  const value id = at.transaction_id();
  record& out = append(options_.prefix + options_.delimiter + std::string(options_.all.text("topic.transaction")),
                       at.offset_after(step));
  out.key_schema = key_schema;
  out.key = value::structure(key_schema, {id});
  out.value_schema = value_schema;
  out.value = value::structure(value_schema, {is_end ? "END" : "BEGIN", id, is_end ? value(event_count_) : value(),
                                              is_end ? value::array(collections) : value(), at.commit_time_ms()});
}

void record_writer::write(const row_change& change, const change_position& at) {
  captured_table& table = change.table;
  table.admit(change.before);
  table.admit(change.after);
  table.admit(change.current);
  table.admit(change.survivor);
  // The offsets of this change's own records already have the signal.
  if (table.is_signal_table() && change.operation == 'c' && at.already_sent() == change_step::none) {
    observer_->observe_signal(change.after);
  }
  if (change.operation == 't') observer_->observe_truncation(table);
  if (change.operation == 'd') return write_deletion(change, table.key_of(change.before), at, {});
  value key = change.after.empty() ? value() : table.key_of(change.after);
  value old_key = change.before.empty() ? value() : table.key_of(change.before);
  const bool has_new_key = !old_key.is_null() && !same_key(old_key, key);
  if (has_new_key) write_deletion(change, old_key, at, key);
  const char operation = has_new_key ? 'c' : change.operation;
  if (options_.skips(operation)) return;
  const value before = has_new_key ? value() : table.value_of(change.before);
  const value after = table.value_of(change.after);
  if (options_.skips_unchanged && operation == 'u' && before == after) return;
  const value transaction = transaction_of(table, at);
  if (at.already_sent() == change_step::complete) return;
  observer_->observe_change(table, key, !change.has_placeholder);
  if (has_new_key && !change.current.empty()) {
    // It has no step of its own, so a restart before the next record reads the row again.
    add_read(table, key, table.value_of(change.current), change.source, at.offset_after(change_step::tombstone));
  }
  record& out = append_row(table, std::move(key), at.offset_after(change_step::complete));
  out.value_schema = table.envelope_schema();
  out.value = envelope(table, operation_value(operation), before, after, change.source, transaction);
  if (has_new_key) out.headers.insert(out.headers.begin(), {"__debezium.oldkey", table.key_schema(), old_key});
}

/// `new_key` isn't null if the deletion is the first half of an update of the key.
void record_writer::write_deletion(const row_change& change, const value& key, const change_position& at,
                                   const value& new_key) {
  if (options_.skips('d')) return;
  const captured_table& table = change.table;
  const value transaction = transaction_of(table, at);
  observer_->observe_change(table, key, true);
  const change_step last = options_.has_tombstones ? change_step::tombstone : change_step::deletion;
  const bool ends_change = new_key.is_null() && change.survivor.empty();
  for (const change_step step : {change_step::deletion, change_step::tombstone}) {
    if (step > last || step <= at.already_sent()) continue;
    record& out = append_row(table, key, at.offset_after(step == last && ends_change ? change_step::complete : step));
    if (!new_key.is_null()) out.headers.insert(out.headers.begin(), {"__debezium.newkey", table.key_schema(), new_key});
    if (step == change_step::tombstone) continue;
    out.value_schema = table.envelope_schema();
    out.value = envelope(table, operation_value('d'), table.value_of(change.before), {}, change.source, transaction);
  }
  if (change.survivor.empty() || at.already_sent() == change_step::complete) return;
  // The delete has removed this row from every sink that goes by the key.
  add_read(table, key, table.value_of(change.survivor), change.source,
           at.offset_after(new_key.is_null() ? change_step::complete : change_step::tombstone));
}

void record_writer::add(record one, value offset, bool has_context_headers) {
  record& out = append(one.topic, std::move(offset));
  out.partition = one.partition;
  out.key_schema = std::move(one.key_schema);
  out.key = std::move(one.key);
  out.value_schema = std::move(one.value_schema);
  out.value = std::move(one.value);
  if (has_context_headers) out.headers = context_headers_;
}

record& record_writer::add_read(const captured_table& table, value key, const value& row, const value& source,
                                value offset) {
  record& out = append_row(table, std::move(key), std::move(offset));
  out.value_schema = table.envelope_schema();
  out.value = envelope(table, operation_value('r'), {}, row, source, {});
  return out;
}

void record_writer::add_checkpoint(value offset) {
  // A checkpoint is between transactions, even if a lost connection has cut the last one off.
  is_in_transaction_ = false;
  has_open_records_ = false;
  append({}, std::move(offset));
}

void record_writer::add_heartbeat(value offset) {
  static const schema key_schema =
      debezium_schema(schema_type::structure, "connector.common.ServerNameKey").field("serverName", schema::string());
  static const schema value_schema =
      debezium_schema(schema_type::structure, "connector.common.Heartbeat").field("ts_ms", schema::int64());
  std::string topic(trim(options_.all.text("topic.heartbeat.name")));
  if (topic.empty())
    topic = std::string(options_.all.text("topic.heartbeat.prefix")) + options_.delimiter + options_.prefix;
  add({.topic = std::move(topic),
       .key_schema = key_schema,
       .key = value::structure(key_schema, {options_.prefix}),
       .value_schema = value_schema,
       .value = value::structure(value_schema, {wall_time_ns() / 1'000'000})},
      std::move(offset), false);
}

}  // namespace moldau::connectors::cdc
