#include "mongodb/source/capture_task.hpp"

#include <set>

#include "common/assert.hpp"
#include "core/values/backoff.hpp"
#include "core/values/base64.hpp"
#include "core/values/hex.hpp"
#include "mongodb/bson/scalars.hpp"
#include "mongodb/source/dotted_names.hpp"
#include "mongodb/source/oplog_history.hpp"
#include "mongodb/source/resume_token.hpp"

namespace moldau::connectors::mongodb {
namespace {

constexpr std::size_t poll_bytes_max = 1U << 20U;
/// Keeps the stored token inside the oplog while the captured collections are quiet.
constexpr std::chrono::seconds checkpoint_interval{5};
/// A longer wait would delay a stop. The server responds at once when an event arrives.
constexpr std::int64_t await_ms_max = 500;

constexpr std::string_view replica_set_key = "moldau_replica_set";
constexpr std::string_view last_change_key = "moldau_last_change";
constexpr std::string_view last_change_scope_key = "moldau_scope";
constexpr std::string_view oplog_time_key = "moldau_oplog_time";

/// The event as a stream without `showExpandedEvents` has it, but with the paths of fields that have a dot in their
/// name.
std::string without_expansion(const bson_view& event) {
  bson_builder out;
  for (const bson_view& one : event) {
    if (one.name == "updateDescription" && one["disambiguatedPaths"] && !has_dotted_name(one["disambiguatedPaths"])) {
      out.add(one.name, bson_view::of(with_field(one, "disambiguatedPaths", {})));
    } else if (one.name != "collectionUUID" && one.name != "operationDescription") {
      out.add(one);
    }
  }
  return out.finish();
}

}  // namespace

void capture_position::add_copy_entries(std::vector<value::entry>& offset) const {
  offset.emplace_back("copy.namespace", copying.text());
  if (!last_id.view()) return;
  offset.emplace_back("copy.after", values::to_base64(as_bytes(bson_builder().add("_id", last_id.view()).finish())));
}

result<bool> capture_position::read_copy_entries(const value& offset) {
  if (offset["copy.namespace"].is_null()) return false;
  std::string_view name = offset["copy.namespace"].text();
  copying.database = take_until(name, '.');
  copying.collection = name;
  if (offset["copy.after"].is_null()) return true;
  const auto id = values::from_base64(offset["copy.after"].text());
  if (!id || !is_valid_bson(*id)) return fatal("The stored offset's copy.after isn't BSON in base64");
  last_id = bson_value::copy_of(bson_view::of(*id)["_id"]);
  return true;
}

void capture_task::read_history_entries(const value& offset) {
  replica_set_id_ = offset[replica_set_key];
  position_.oplog_time = static_cast<std::uint64_t>(offset[oplog_time_key].integer());
  if (offset[last_change_scope_key].text() != options_.scope.text()) return;
  position_.last_change_time = static_cast<std::uint64_t>(offset[last_change_key].integer());
}

void capture_task::add_history_entries(std::vector<value::entry>& offset) const {
  static const value keys[] = {replica_set_key, last_change_key, last_change_scope_key, oplog_time_key};
  if (!replica_set_id_.is_null()) offset.emplace_back(keys[0], replica_set_id_);
  if (position_.last_change_time == 0) {
    if (position_.oplog_time != 0) offset.emplace_back(keys[3], static_cast<std::int64_t>(position_.oplog_time));
    return;
  }
  if (scope_name_.is_null()) scope_name_ = options_.scope.text();
  offset.emplace_back(keys[1], static_cast<std::int64_t>(position_.last_change_time));
  offset.emplace_back(keys[2], scope_name_);
}

result<std::vector<record>> capture_task::poll() {
  std::vector<record> out;
  if (failure_count_ > 0 && !context_->wait_ms(values::backoff_ms(100, failure_count_ - 1, 2000))) return out;
  const result<void> done = read(out);
  if (done) {
    failure_count_ = 0;
    return out;
  }
  disconnect();
  // A lasting error comes again in the next poll, after these records.
  if (!out.empty()) {
    context_->log(severity::warning, "will read again: " + done.error().message);
    return out;
  }
  ++failure_count_;
  const bool lacks_token = done.error().code == token_not_found;
  if (lacks_token && !std::exchange(must_find_token_, true)) return out;
  if (!lacks_token && done.error().code != history_lost) return std::unexpected(done.error());
  must_find_token_ = false;
  const std::string loss =
      lacks_token
          ? "The change stream doesn't have the event at the connector's position, so changes may be missing. The "
            "watched database or collection may have been changed, or the deployment replaced or restored. "
          : "The oplog no longer reaches back to the connector's position, so changes were lost. ";
  if (!options_.copies_after_loss) {
    return fatal(loss + "To copy the documents again, " + std::string(recopy_advice()) + ". " + done.error().message);
  }
  context_->log(severity::warning, loss + "The documents are copied again, but deletes of that time stay missing");
  position_ = {.is_copying = true};
  return out;
}

void capture_task::stop() {
  if (cursor_) cursor_->close();
  disconnect();
}

void capture_task::disconnect() {
  cursor_.reset();
  connection_.reset();
  held_.reset();
  copies_.clear();
  has_begun_copy_ = false;
}

result<void> capture_task::read(std::vector<record>& into) {
  if (!position_.is_copying && !options_.streams) {
    static_cast<void>(context_->wait_ms(await_ms_max));
    return {};
  }
  if (!connection_) {
    MOLDAU_TRY_ASSIGN(connection_, connection::open(options_.connection));
    MOLDAU_TRY(check_replica_set());
    MOLDAU_TRY(check_settings());
    if (position_.last_change_time == 0) MOLDAU_TRY(check_oplog_time());
    must_find_last_change_ = position_.last_change_time != 0 && !position_.is_copying;
  }
  if (must_find_last_change_) return find_last_change();
  if (!position_.is_copying) return read_stream(into);
  return has_begun_copy_ ? read_copy(into) : begin_copy(into);
}

result<void> capture_task::check_replica_set() {
  MOLDAU_TRY_ASSIGN(const std::uint32_t server, connection_->select_server());
  const auto reply = connection_->run("admin", bson_builder().add_int32("replSetGetConfig", 1).finish(), server);
  if (!reply && reply.error().retriable()) return std::unexpected(reply.error());
  std::string id;
  if (reply) values::append_hex(id, bson_view::of(*reply)["config"]["settings"]["replicaSetId"].bytes);
  if (id.empty()) {
    if (!std::exchange(has_reported_unknown_set_, true)) {
      context_->log(severity::info,
                    "The replica set's id can't be read, so a move to another deployment may go unnoticed. It needs "
                    "the privilege replSetGetConfig, and isn't available through mongos");
    }
    return {};
  }
  if (!replica_set_id_.is_null() && replica_set_id_.text() != id) {
    MOLDAU_TRY(
        handle_other_history("The connector's position is from another replica set, so changes may be missing. "));
  }
  replica_set_id_ = id;
  return {};
}

result<void> capture_task::handle_other_history(const std::string& why) {
  if (!options_.copies_after_loss) return fatal(why + "To copy the documents again, " + std::string(recopy_advice()));
  context_->log(severity::warning, why + "The documents are copied again, but deletes of that time stay missing");
  position_ = {.is_copying = true};
  return {};
}

result<void> capture_task::check_oplog_time() {
  if (position_.oplog_time != 0) {
    MOLDAU_TRY_ASSIGN(const bool is_missing, lacks_oplog_entry(*connection_, position_.oplog_time));
    if (!is_missing) return {};
    MOLDAU_TRY(
        handle_other_history("The oplog lacks an entry that the connector has seen, so the deployment was restored or "
                             "replaced, and the topics may have documents that it doesn't. "));
  }
  MOLDAU_TRY_ASSIGN(position_.oplog_time, majority_oplog_time(*connection_));
  return {};
}

result<void> capture_task::find_last_change() {
  const std::uint64_t wanted = position_.last_change_time;
  const result<void> fetched =
      cursor_ ? cursor_->fetch(1, await_ms_max) : open_stream_cursor({.start_time = wanted}, true);
  if (!fetched && fetched.error().code != history_lost) return fetched;
  // If the oplog no longer reaches back to the change, there is no way to tell.
  bool is_missing = false;
  if (fetched) {
    const bson_view event = cursor_->next();
    const bson_view token = event ? event["_id"] : cursor_->reply()["cursor"]["postBatchResumeToken"];
    is_missing = token_time(token.bytes) > wanted;
    if (!event && !is_missing && !cursor_->is_closed()) return {};
    cursor_->close();
  }
  cursor_.reset();
  must_find_last_change_ = false;
  if (!is_missing) return {};
  return handle_other_history(
      "The oplog lacks the last change that the connector has read, so the deployment was restored or replaced, and "
      "the topics have changes that it doesn't. ");
}

result<void> capture_task::report_collection_change(const bson_view& event) const {
  const collection_id& scope = options_.scope;
  for (const std::string_view field : {"ns", "to"}) {
    const collection_id which{std::string(event[field]["db"].text()), std::string(event[field]["coll"].text())};
    const bool is_in_scope =
        scope.database.empty() || scope == which || (scope.collection.empty() && scope.database == which.database);
    // $out renames a collection of this name.
    if (which.collection.empty() || !is_in_scope || which.collection.starts_with("tmp.agg_out.")) continue;
    MOLDAU_TRY_ASSIGN(const bool is_captured, admits(which));
    if (!is_captured) continue;
    context_->log(severity::warning,
                  "The collection " + which.text() +
                      (field == "ns" ? " was dropped or renamed, and its documents get no delete"
                                     : " was replaced by a rename or by $out, which sends no record for its old and "
                                       "new documents. To copy the new ones, reset the connector's offsets"));
  }
  return {};
}

void capture_task::stamp(std::vector<record>& records, std::size_t first, const bson_view& event) {
  if (records.size() == first) return;
  for (std::size_t i = first; i < records.size(); ++i) records[i].source_partition = partition_;
  records.back().source_offset = make_offset(event);
  stamped_token_ = position_.token;
}

void capture_task::add_checkpoint(std::vector<record>& into) {
  into.emplace_back();
  stamp(into, into.size() - 1, {});
  checkpoint_at_ = steady_now() + checkpoint_interval;
}

result<void> capture_task::open_stream(const capture_position& from) {
  const bson_view wanted = bson_view::of(options_.stream_options);
  const std::string_view documents = wanted["fullDocument"].text();
  hides_expansion_ = !wanted["showExpandedEvents"] && documents != "updateLookup" && documents != "required";
  const result<void> opened = open_stream_cursor(from);
  if (opened || opened.error().retriable() || !hides_expansion_) return opened;
  // Servers before 6.0 lack the option.
  hides_expansion_ = false;
  MOLDAU_TRY(open_stream_cursor(from));
  context_->log(severity::warning,
                "An update of a field with a dot in its name will look like that of a nested field, because the server "
                "refuses showExpandedEvents. " +
                    opened.error().message);
  return {};
}

result<void> capture_task::open_stream_cursor(const capture_position& from, bool is_probe) {
  const collection_id& scope = options_.scope;
  bson_builder command;
  if (scope.collection.empty()) {
    command.add_int32("aggregate", 1);
  } else {
    command.add_text("aggregate", scope.collection);
  }
  command.open("pipeline", bson_type::array).open("").open("$changeStream");
  const bson_view wanted = bson_view::of(options_.stream_options);
  if (!is_probe) command.add_all(wanted);
  if (hides_expansion_ || (is_probe && wanted["showExpandedEvents"].integer() != 0))
    command.add_flag("showExpandedEvents", true);
  if (scope.database.empty()) command.add_flag("allChangesForCluster", true);
  // Unlike resumeAfter, startAfter also goes on after a collection was dropped.
  const bool starts_by_time = from.token.empty() || from.token == hidden_token_;
  if (!starts_by_time) command.add("startAfter", bson_view::of(from.token));
  if (const std::uint64_t time = from.token.empty() ? from.start_time : token_time(from.token);
      starts_by_time && time != 0) {
    command.add_number("startAtOperationTime", bson_type::timestamp, time);
  }
  command.close().close();
  if (is_probe) {
    command.open("").open("$project").add_int32("_id", 1).close().close();
  } else if (hides_expansion_) {
    command.open("").open("$match").open("operationType").open("$in", bson_type::array);
    for (const char* kind : {"insert", "update", "replace", "delete", "drop", "rename", "dropDatabase", "invalidate"}) {
      command.add_text("", kind);
    }
    command.close().close().close().close();
  }
  if (!is_probe) command.add_all(bson_view::of(options_.pipeline));
  command.close();
  if (!options_.collation.empty()) command.add("collation", bson_view::of(options_.collation));
  // An empty first batch gives a token from before the first event.
  command.open("cursor").add_int32("batchSize", 0);
  cursor_.emplace(*connection_, scope.database.empty() ? "admin" : scope.database);
  MOLDAU_TRY(cursor_->open(command.finish()));
  if (from.token.empty() && !cursor_->reply()["cursor"]["postBatchResumeToken"].is_document()) {
    return fatal("The server gives no resume token for a new change stream; MongoDB 4.2 or later is needed");
  }
  return {};
}

result<void> capture_task::find_token_without_filter() {
  if (token_time(position_.token) == 0) return fail(token_not_found, "The stored resume token has an unknown form");
  if (!cursor_) MOLDAU_TRY(open_stream_cursor(position_, true));
  if (cursor_->is_batch_read() && !cursor_->is_closed()) MOLDAU_TRY(cursor_->fetch(1, await_ms_max));
  // The server returns no event before it has seen the token, and the filtered stream has shown that one follows.
  if (cursor_->is_batch_read() && !cursor_->is_closed()) return {};
  cursor_->close();
  cursor_.reset();
  must_find_token_ = false;
  hidden_token_ = position_.token;
  context_->log(connect::severity::info,
                "The filter no longer lets the event at the stored position pass; continuing after that event");
  return {};
}

result<void> capture_task::read_stream(std::vector<record>& into) {
  if (must_find_token_) return find_token_without_filter();
  if (!cursor_) {
    MOLDAU_TRY(open_stream(position_));
    if (position_.token.empty()) {
      // Stored at once: after a kill, a new stream would start later and miss changes.
      position_.token = cursor_->reply()["cursor"]["postBatchResumeToken"].bytes;
      add_checkpoint(into);
      return {};
    }
  }
  if (cursor_->is_batch_read() && !cursor_->is_closed()) {
    MOLDAU_TRY(cursor_->fetch(options_.batch_size, std::clamp<std::int64_t>(options_.await_ms, 1, await_ms_max)));
  }
  // A stream that starts at a token's time repeats the earlier events of that transaction.
  const auto was_read = [this](const bson_view& token) {
    return position_.token == hidden_token_ && token_text(token.bytes) <= token_text(hidden_token_);
  };
  into.reserve(cursor_->is_batch_read() ? 0 : std::min<std::size_t>(options_.poll_records_max, 1000));
  for (std::size_t bytes = 0; into.size() < options_.poll_records_max && bytes < poll_bytes_max;) {
    const bson_view event = cursor_->next();
    if (!event) break;
    if (!event["_id"].is_document()) return fatal("A change event lacks its _id; the pipeline must keep that field");
    if (was_read(event["_id"])) continue;
    const std::string_view kind = event["operationType"].text();
    if (kind == "drop" || kind == "rename") MOLDAU_TRY(report_collection_change(event));
    const std::size_t first = into.size();
    MOLDAU_TRY(add_event(hides_expansion_ ? bson_view::of(without_expansion(event)) : event, into));
    position_.token = event["_id"].bytes;
    // Other kinds of events depend on the stream's options. A pipeline may have removed the kind.
    if (kind.empty() || event["documentKey"]) position_.last_change_time = token_time(position_.token);
    stamp(into, first, event);
    bytes += event.bytes.size();
  }
  if (!cursor_->is_batch_read()) return {};

  const bson_view latest = cursor_->reply()["cursor"]["postBatchResumeToken"];
  if (latest.is_document() && !was_read(latest)) position_.token = latest.bytes;
  if (cursor_->is_closed()) {
    // The watched collection was dropped or renamed. A new one of that name is followed.
    cursor_.reset();
    static_cast<void>(context_->wait_ms(100));
  }
  if (options_.heartbeat_ms > 0 && steady_now() >= heartbeat_at_) {
    heartbeat_at_ = steady_now() + std::chrono::milliseconds(options_.heartbeat_ms);
    const std::size_t first = into.size();
    add_heartbeat(into);
    stamp(into, first, {});
  }
  if (into.empty() && position_.token != stamped_token_ && steady_now() >= checkpoint_at_) add_checkpoint(into);
  return {};
}

result<void> capture_task::begin_copy(std::vector<record>& into) {
  MOLDAU_TRY(open_stream({}));
  const std::string token(cursor_->reply()["cursor"]["postBatchResumeToken"].bytes);
  copy_time_ = bson_value::copy_of(cursor_->reply()["$clusterTime"]["clusterTime"]);
  cursor_->close();
  cursor_.reset();
  // After the token, so that the stream covers each collection that the list lacks.
  MOLDAU_TRY(list_copies());
  has_begun_copy_ = true;
  if (!position_.token.empty()) return read_copy(into);
  // Stored before the first document. With a later token, a delete of a copied document could be missed.
  position_.token = token;
  add_checkpoint(into);
  return {};
}

result<std::set<collection_id>> capture_task::list_scope() {
  const collection_id& scope = options_.scope;
  std::vector<std::string> databases{scope.database};
  if (scope.database.empty()) {
    MOLDAU_TRY_ASSIGN(databases, list_databases(*connection_));
  }
  std::set<collection_id> all;
  if (!scope.collection.empty()) all.insert(scope);
  for (std::size_t i = 0; scope.collection.empty() && i < databases.size(); ++i) {
    MOLDAU_TRY_ASSIGN(const auto names, list_collections(*connection_, databases[i]));
    for (const std::string& name : names) all.insert({databases[i], name});
  }
  return all;
}

result<void> capture_task::list_copies() {
  MOLDAU_TRY_ASSIGN(const std::set<collection_id> all, list_scope());
  for (const collection_id& one : all) {
    if (one < position_.copying) continue;
    MOLDAU_TRY_ASSIGN(std::optional<copy_plan> plan, plan_copy(one));
    if (plan) copies_.push_back({one, *std::move(plan)});
  }
  return {};
}

result<void> capture_task::open_copy(const pending_copy& next) {
  bson_builder command;
  command.add_text("aggregate", next.which.collection).open("pipeline", bson_type::array);
  if (!next.plan.id_path.empty()) {
    if (next.which == position_.copying && position_.last_id.view()) {
      // A plain $gt would find only ids of the same type.
      command.open("").open("$match").open("$expr").open("$gt", bson_type::array).add_text("", "$_id");
      command.open("").add("$literal", position_.last_id.view()).close().close().close().close().close();
    }
    command.open("").open("$sort").add_int32("_id", 1).close().close();
  }
  command.add_all(bson_view::of(next.plan.pipeline)).close().add_flag("allowDiskUse", options_.allows_disk_use);
  // The copy must hold every write before the token, and none that an election may roll back.
  command.open("readConcern").add_text("level", "majority");
  if (copy_time_.view()) command.add("afterClusterTime", copy_time_.view());
  command.close().open("cursor").add_int32("batchSize", std::min(options_.batch_size, cursor::first_batch_size));
  cursor_.emplace(*connection_, next.which.database);
  return cursor_->open(command.finish());
}

result<void> capture_task::read_copy(std::vector<record>& into) {
  if (copies_.empty()) {
    MOLDAU_TRY_ASSIGN(position_.oplog_time, majority_oplog_time(*connection_));
    position_.last_change_time = 0;
    MOLDAU_TRY(release_held(true, into));
    position_ = {.token = position_.token, .oplog_time = position_.oplog_time};
    has_begun_copy_ = false;
    add_checkpoint(into);
    context_->log(severity::info, "The copy of the existing documents is complete");
    return {};
  }
  const pending_copy& current = copies_.front();
  if (!cursor_) {
    MOLDAU_TRY(open_copy(current));
  } else if (cursor_->is_batch_read()) {
    MOLDAU_TRY(cursor_->fetch(options_.batch_size, 0));
  }
  for (std::size_t bytes = 0; into.size() < options_.poll_records_max && bytes < poll_bytes_max;) {
    const bson_view document = cursor_->next();
    if (!document) break;
    MOLDAU_TRY(release_held(false, into));
    held_ = {current.which, current.plan.id_path, std::string(document.bytes)};
    bytes += document.bytes.size();
  }
  if (cursor_->is_batch_read() && cursor_->is_closed()) {
    cursor_.reset();
    copies_.pop_front();
  }
  return {};
}

result<void> capture_task::release_held(bool is_last, std::vector<record>& into) {
  if (!held_) return {};
  MOLDAU_CONNECTOR_ASSERT(position_.is_copying && !position_.token.empty());
  const bson_view document = bson_view::of(held_->bytes);
  const bson_view id = held_->id_path.empty() ? bson_view() : document.find_path(held_->id_path);
  if (!held_->id_path.empty() && !id)
    return fatal("A copied document lacks its _id; the pipeline must keep that field");
  const std::size_t first = into.size();
  MOLDAU_TRY(add_copied(held_->from, document, is_last, into));
  position_.is_copying = !is_last;
  position_.copying = std::move(held_->from);
  position_.last_id = bson_value::copy_of(id);
  stamp(into, first, {});
  held_.reset();
  return {};
}

}  // namespace moldau::connectors::mongodb
