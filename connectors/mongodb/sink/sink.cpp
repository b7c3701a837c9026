#include "mongodb/sink/sink.hpp"

#include "common/assert.hpp"
#include "common/task_note.hpp"
#include "common/topic_lookup.hpp"
#include "core/values/backoff.hpp"
#include "core/values/common_settings.hpp"
#include "mongodb/sink/topic_claims.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr std::size_t batch_bytes_max = 4U << 20U;
/// A reply with an error for each write must fit into 16 MB too.
constexpr std::size_t batch_writes_max = 10'000;
constexpr std::int64_t duplicate_key_code = 11000;

/// Whether this code alone shows that a write failed because of its document.
bool is_document_error(std::int64_t code) {
  // Bad values, types, paths and names, failed validation, sizes, and keys that an index refuses or has already.
  static constexpr std::int64_t codes[] = {2,     9,     14,    15,    16,    22,    28,    40,   52,    53,
                                           54,    55,    56,    57,    61,    66,    121,   171,  10334, 11000,
                                           16746, 16755, 16766, 16837, 17280, 17419, 17420, 31025};
  return std::ranges::find(codes, code) != std::end(codes);
}

/// Whether this code says that the server or the collection takes no writes, although it may take an empty one.
bool is_server_error(std::int64_t code) {
  // Internal errors, rights, missing or locked collections, memory, disks, quotas, views and blocked writes.
  static constexpr std::int64_t codes[] = {1, 8, 13, 18, 20, 26, 38, 39, 73, 146, 166, 292, 371, 8000, 12501, 14031};
  return std::ranges::find(codes, code) != std::end(codes);
}

std::string position_text(const record& of) {
  return of.original_topic + "-" + std::to_string(of.original_partition) + " at offset " +
         std::to_string(of.original_offset);
}

}  // namespace

connect::sink_declaration mongo_sink::declare(const connect::settings& given) {
  // A topic may have a handler of its own.
  for (const auto& [name, text] : given.all()) {
    if (!name.ends_with("change.data.capture.handler") || text.empty()) continue;
    // The handlers of relational events know nothing of logical types, so the worker converts those.
    if (text.contains(".rdbms.") && values::common::is_on(given, values::common::typed_values)) {
      return {.style = connect::value_style::bson, .events = connect::applied_events::all};
    }
    return {.rows = connect::row_need::none, .events = connect::applied_events::all};
  }
  return {.rows = connect::row_need::preferred,
          .style = connect::value_style::bson,
          .text = connect::raw_values::parsed,
          .bytes = connect::raw_values::refused};
}

std::vector<config_mistake> mongo_sink::check(const settings& with) {
  const auto checked = check_sink(with);
  return checked ? std::vector<config_mistake>() : mistakes_of(checked.error());
}

result<void> mongo_sink_task::start(const settings& with, connect::sink_context& context) {
  context_ = &context;
  settings_ = with;
  MOLDAU_TRY_ASSIGN(connection_options_, read_connection_options(with));
  // A wrong login shows now instead of with the first record.
  auto opened = connection::open(connection_options_);
  const auto reply =
      opened ? (*opened)->run("admin", bson_builder().add_int32("ping", 1).finish()) : std::unexpected(opened.error());
  if (!reply && !reply.error().retriable()) return std::unexpected(reply.error());
  if (!reply) context.log(severity::warning, "will connect again with the first record: " + reply.error().message);
  if (reply) connection_ = *std::move(opened);
  return {};
}

result<void> mongo_sink_task::put(std::span<const record> records) {
  if (records.empty()) return {};
  const std::string identity =
      position_text(records.front()) + position_text(records.back()) + ":" + std::to_string(records.size());
  result<void> done;
  if (identity != pending_records_) {
    forget_pending();
    done = plan(records);
    if (done) pending_records_ = identity;
  }
  if (done) done = write_pending(records);
  if (!done && done.error().retriable()) {
    context_->retry_after_ms(values::backoff_ms(100, failure_count_++, 2000));
    return done;
  }
  failure_count_ = 0;
  forget_pending();
  return done;
}

void mongo_sink_task::close(std::span<const connect::topic_offset> /*partitions*/) {
  // A topic may come back with another id.
  id_suffixes_.clear();
  forget_pending();
}

void mongo_sink_task::stop() {
  connection_.reset();
}

void mongo_sink_task::forget_pending() {
  pending_records_.clear();
  pending_.clear();
  next_write_ = 0;
  ++transaction_number_;
}

result<void> mongo_sink_task::plan(std::span<const record> records) {
  // Transforms can make any number of topics.
  if (topics_.size() > 10'000) topics_.clear();
  if (id_suffixes_.size() > 10'000) id_suffixes_.clear();
  pending_.reserve(records.size());
  // They are reported last, so that a retry during an outage doesn't report them again.
  std::vector<std::pair<const record*, error>> invalid;
  for (std::size_t i = 0; i < records.size(); ++i) {
    const record& one = records[i];
    auto known = topics_.find(one.topic);
    if (known == topics_.end()) {
      auto read = topic_options::from(settings_, one.topic);
      if (!read) return fatal("The settings for the topic " + one.topic + " are invalid. " + read.error().message);
      known = topics_.emplace(one.topic, *std::move(read)).first;
    }
    auto writes = plan_writes(one, known->second);
    if (writes && writes->has_offset_in_id) {
      MOLDAU_TRY_ASSIGN(const std::string suffix, id_suffix_for(one, writes->target));
      if (!suffix.empty()) writes = plan_writes(one, known->second, suffix);
    }
    if (!writes) {
      invalid.emplace_back(&one, writes.error());
      continue;
    }
    if (!writes->ignored_event.empty()) {
      context_->log(severity::warning,
                    "The event " + writes->ignored_event + " of " + position_text(one) + " isn't applied");
    }
    if (writes->has_undeletable_id && !std::exchange(has_warned_of_ids_, true)) {
      context_->log(severity::warning, "The value of " + position_text(one) +
                                           " has its own _id, so a tombstone won't delete such a document. Set "
                                           "document.id.strategy.overwrite.existing=true");
    }
    if (!writes->unlikely_time.empty() && !std::exchange(has_warned_of_unit_, true)) {
      task_note(*context_).warn("unit of timeseries.timefield",
                                "The " + writes->unlikely_time +
                                    ", because timeseries.timefield counts milliseconds. Convert it with the transform "
                                    "TimestampConverter and its unix.precision");
    }
    for (write_op& op : writes->ops) pending_.push_back({i, &known->second, writes->target, std::move(op)});
  }
  for (const auto& [one, why] : invalid) MOLDAU_TRY(reject(*one, topics_.at(one->topic), why));
  return {};
}

result<void> mongo_sink_task::ensure_connection() {
  if (connection_) return {};
  MOLDAU_TRY_ASSIGN(connection_, connection::open(connection_options_));
  return {};
}

result<std::string> mongo_sink_task::id_suffix_for(const record& one, const collection_id& target) {
  const auto key = std::tie(target, one.topic, one.original_topic);
  if (const auto known = id_suffixes_.find(key); known != id_suffixes_.end()) return known->second;
  const std::string topic_id = topic_lookup(*context_).topic_id(one.original_topic, one.original_partition);
  if (topic_id.empty()) return std::string();
  MOLDAU_TRY(ensure_connection());
  auto owner = claim_topic_name(*connection_, target, one.topic, topic_id);
  if (!owner && owner.error().retriable()) return owner;
  if (!owner) {
    context_->log(severity::warning, "Can't note the topic's id in moldau_connect_topics, so another topic called " +
                                         one.topic + " could replace documents of " + target.text() + ". " +
                                         owner.error().message);
  }
  const std::string suffix = are_different_topics(owner.value_or(""), topic_id) ? "#" + topic_id : "";
  if (!suffix.empty()) {
    context_->log(severity::info, "Another topic called " + one.topic + " was written to " + target.text() +
                                      ", so the ids for " + one.original_topic + " end with " + suffix);
  }
  return id_suffixes_[key] = suffix;
}

result<void> mongo_sink_task::reject(const record& which, const topic_options& options, const error& why) {
  const std::string message = "The record of " + position_text(which) + " can't be written. " + why.message;
  if (options.tolerates_errors == has_value(settings_, "errors.tolerance", "all")) {
    return context_->report(which, {errc::invalid_record, message});
  }
  if (!options.tolerates_errors) return bad_data(message);
  // Only mongo.errors.tolerance allows it, so the worker wouldn't take the report.
  context_->log(severity::warning, "Skipped: " + message);
  return {};
}

result<void> mongo_sink_task::write_pending(std::span<const record> records) {
  while (next_write_ < pending_.size()) {
    MOLDAU_TRY(ensure_connection());
    const topic_options& options = *pending_[next_write_].options;
    MOLDAU_TRY(create_time_series(pending_[next_write_]));
    MOLDAU_TRY(write_batch(records));
    if (options.pause_every > 0 && ++batch_count_ % options.pause_every == 0) {
      static_cast<void>(context_->wait_ms(options.pause_ms));
    }
  }
  return {};
}

std::size_t mongo_sink_task::batch_end() const {
  const pending_write& first = pending_[next_write_];
  const std::size_t wanted = first.options->batch_size_max;
  const std::size_t count_max = wanted > 0 ? std::min(wanted, batch_writes_max) : batch_writes_max;
  std::size_t end = next_write_ + 1;
  for (std::size_t bytes = first.op.entry.size(); end < pending_.size() && end - next_write_ < count_max; ++end) {
    const pending_write& one = pending_[end];
    bytes += one.op.entry.size();
    if (one.op.kind != first.op.kind || one.options != first.options || one.target != first.target ||
        bytes > batch_bytes_max)
      break;
  }
  return end;
}

result<void> mongo_sink_task::write_batch(std::span<const record> records) {
  static constexpr std::string_view names[][2] = {
      {"insert", "documents"}, {"update", "updates"}, {"delete", "deletes"}};
  const pending_write& first = pending_[next_write_];
  const auto& [command_name, list_name] = names[static_cast<std::size_t>(first.op.kind)];
  std::size_t end = batch_end();
  bson_builder command;
  command.add_text(command_name, first.target.collection).add_flag("ordered", first.options->is_ordered);
  if (connection_->has_retryable_writes()) command.add_int64("txnNumber", transaction_number_);
  command.open(list_name, bson_type::array);
  for (std::size_t i = next_write_; i < end; ++i) command.add("", bson_view::of(pending_[i].op.entry));
  MOLDAU_TRY_ASSIGN(const std::string reply, connection_->write(first.target.database, command.finish()));

  const std::size_t count = end - next_write_;
  for (const bson_view& failure : bson_view::of(reply)["writeErrors"]) {
    const auto index = static_cast<std::size_t>(failure["index"].integer());
    if (index >= count) return fatal("MongoDB reports an error of a write that wasn't sent");
    MOLDAU_TRY(handle_write_error(pending_[next_write_ + index], failure, records));
    if (!first.options->is_ordered) continue;
    // The server has stopped there, so the later writes go into the next command.
    end = next_write_ + index + 1;
    break;
  }
  MOLDAU_CONNECTOR_ASSERT(end > next_write_);
  next_write_ = end;
  ++transaction_number_;
  return {};
}

result<void> mongo_sink_task::handle_write_error(const pending_write& failed, const bson_view& failure,
                                                 std::span<const record> records) {
  const std::int64_t code = failure["code"].integer();
  const std::string message =
      "MongoDB: " + std::string(failure["errmsg"].text()) + " (code " + std::to_string(code) + ")";
  if (is_transient_code(code)) return connect::retriable(message);
  const record& which = records[failed.record_index];
  if (!is_document_error(code)) {
    // An error that would hit good records too is never skipped.
    MOLDAU_TRY_ASSIGN(const bool is_record_at_fault,
                      is_server_error(code) ? result<bool>(false) : takes_writes(failed));
    if (!is_record_at_fault) return fatal("The record of " + position_text(which) + " can't be written. " + message);
  }
  if (code == duplicate_key_code && failed.op.kind == write_op::command::insert) {
    // Records come again after a restart.
    MOLDAU_TRY_ASSIGN(const bool is_repeated, is_stored_already(failed));
    if (is_repeated) return {};
  }
  return reject(which, *failed.options, {errc::invalid_record, message});
}

result<bool> mongo_sink_task::takes_writes(const pending_write& failed) {
  const bool deletes = failed.op.kind == write_op::command::remove;
  bson_builder command;
  command.add_text(deletes ? "delete" : "update", failed.target.collection);
  command.open(deletes ? "deletes" : "updates", bson_type::array).open("");
  command.open("q").open("_id").open("$in", bson_type::array).close().close().close();
  if (deletes) command.add_int32("limit", 0);
  if (!deletes) command.add_flag("multi", true).open("u").open("$unset").add_text("moldau_probe", "");
  const auto reply = connection_->write(failed.target.database, command.finish());
  if (!reply && reply.error().retriable()) return std::unexpected(reply.error());
  return reply && !bson_view::of(*reply)["writeErrors"].has_fields();
}

result<bool> mongo_sink_task::is_stored_already(const pending_write& insert) {
  bson_builder command;
  command.add_text("find", insert.target.collection).add_int32("limit", 1).add_flag("singleBatch", true);
  command.open("filter").open("_id").add("$eq", bson_view::of(insert.op.entry)["_id"]);
  const auto reply = connection_->run(insert.target.database, command.finish());
  // The user may lack the right to read.
  if (!reply && !reply.error().retriable()) return false;
  if (!reply) return std::unexpected(reply.error());
  return bson_view::of(*reply)["cursor"]["firstBatch"].front().bytes == insert.op.entry;
}

result<void> mongo_sink_task::create_time_series(const pending_write& first) {
  const collection_id& target = first.target;
  if (first.options->time_series.empty() || time_series_.contains(target)) return {};
  bson_builder listing;
  listing.add_int32("listCollections", 1).add_flag("nameOnly", true).add_flag("authorizedCollections", true);
  listing.open("filter").add_text("name", target.collection);
  MOLDAU_TRY_ASSIGN(const std::string reply, connection_->run(target.database, listing.finish()));
  if (const bson_view found = bson_view::of(reply)["cursor"]["firstBatch"].front()) {
    if (found["type"].text() != "timeseries") return fatal(target.text() + " exists, and isn't a time series");
  } else {
    bson_builder creation;
    creation.add_text("create", target.collection).add_all(bson_view::of(first.options->time_series));
    const auto created = connection_->run(target.database, creation.finish());
    // Another task may have been quicker.
    if (!created && created.error().message.ends_with("(code 48)")) return connect::retriable(created.error().message);
    MOLDAU_TRY(created);
  }
  if (time_series_.size() > 10'000) time_series_.clear();
  time_series_.insert(target);
  return {};
}

}  // namespace moldau::connectors::mongodb
