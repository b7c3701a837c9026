#include "mongodb/debezium/debezium_source.hpp"

#include "cdc/core/record_writer.hpp"
#include "common/task_note.hpp"
#include "core/values/base64.hpp"
#include "core/values/common_settings.hpp"
#include "mongodb/bson/scalars.hpp"
#include "mongodb/source/dotted_names.hpp"

namespace moldau::connectors::mongodb {
namespace {

/// Bounds the memory where collections come and go.
constexpr std::size_t collection_plans_max = 10'000;

const schema& json_text_schema() {
  static const schema type = cdc::debezium_schema(schema_type::string, "data.Json").optional();
  return type;
}

const schema& update_description_schema() {
  static const schema truncation =
      cdc::debezium_schema(schema_type::structure, "connector.mongodb.changestream.truncatedarray")
          .field("field", schema::string())
          .field("size", schema::int32());
  static const schema type =
      cdc::debezium_schema(schema_type::structure, "connector.mongodb.changestream.updatedescription")
          .field("removedFields", schema::array(schema::string()).optional())
          .field("updatedFields", json_text_schema())
          .field("truncatedArrays", schema::array(truncation).optional())
          .optional();
  return type;
}

using rule_list = std::span<const field_rule* const>;

result<value> document_text(bson_view document, rule_list rules, bool is_update) {
  if (!document.is_document()) return value();
  std::string changed;
  for (const field_rule* rule : rules) {
    MOLDAU_TRY_ASSIGN(changed, rule->apply(document, is_update));
    document = bson_view::of(changed);
  }
  const json_format format = is_update ? json_format() : json_format{.mode = json_mode::strict, .is_compact = true};
  MOLDAU_TRY_ASSIGN(const std::string text, to_json(document, format));
  return value(text);
}

result<value> describe_update(const bson_view& description, rule_list rules) {
  if (!description.is_document()) return value();
  const auto final_name = [&](const bson_view& field) {
    std::string name(field.text());
    for (const field_rule* rule : rules) name = rule->apply_to_name(name);
    return name;
  };
  const schema& type = update_description_schema();
  std::vector<value> removed;
  std::vector<value> truncated;
  for (const bson_view& one : description["removedFields"]) {
    if (const std::string name = final_name(one); !name.empty()) removed.emplace_back(name);
  }
  for (const bson_view& one : description["truncatedArrays"]) {
    const std::string name = final_name(one["field"]);
    const auto size = static_cast<std::int32_t>(one["newSize"].integer());
    if (!name.empty()) truncated.push_back(value::structure(type.field_type(2).items(), {name, size}));
  }
  MOLDAU_TRY_ASSIGN(const value updated, document_text(description["updatedFields"], rules, true));
  return value::structure(type, {removed.empty() ? value() : value::array(removed), updated,
                                 truncated.empty() ? value() : value::array(truncated)});
}

/// The seconds and the ordinal of an event's cluster time; both -1 without an event.
std::pair<std::int32_t, std::int32_t> cluster_time_of(const bson_view& event) {
  const bson_view time = event["clusterTime"];
  if (time.type != bson_type::timestamp) return {-1, -1};
  return {load_number<std::int32_t>(time.bytes.substr(4)), load_number<std::int32_t>(time.bytes)};
}

}  // namespace

std::vector<config_mistake> debezium_source::check(const settings& with) {
  const auto options = debezium_options::from(with);
  return options ? std::vector<config_mistake>() : mistakes_of(options.error());
}

bool debezium_source::supports_exactly_once(const settings& with) {
  return !has_value(with, "snapshot.mode", "always");
}

result<void> debezium_source::start(const settings& with, connect::source_context& context) {
  context_ = &context;
  MOLDAU_TRY_ASSIGN(debezium_, debezium_options::from(with));
  exclusions_.emplace(debezium_, context, values::common::is_on(with, values::common::strict_masks));
  options_ = debezium_.capture;
  position_ = debezium_.first_position;
  name_ = debezium_.prefix;
  partition_ = value::map({{"server_id", name_}});
  schema_parts source = cdc::common_source_schema("mongo").parts();
  source.fields.emplace_back("collection", schema::string());
  source.fields.emplace_back("ord", schema::int32());
  source.fields.emplace_back("lsid", schema::string().optional());
  source.fields.emplace_back("txnNumber", schema::int64().optional());
  source.fields.emplace_back("wallTime", schema::int64().optional());
  source_schema_ = schema(source);
  if (debezium_.has_context_headers) {
    const auto add_header = [&](const std::string& name, const value& text) {
      headers_.push_back({"__debezium.context." + name, schema::string(), text});
    };
    add_header("connectorLogicalName", name_);
    add_header("taskId", "0");
    add_header("connectorName", "mongodb");
    add_header("runId", uuid_text(new_uuid().view().binary()));
  }
  return read_offset(context.stored_offset(partition_));
}

result<void> debezium_source::check_settings() {
  if (!exclusions_->has_exclusions()) return {};
  const auto all = list_scope();
  if (all) return exclusions_->check_names(*all);
  if (all.error().retriable()) return std::unexpected(all.error());
  // Following a change stream doesn't need the right to list collections.
  context_->log(severity::warning, "The exclusions can't be checked. " + all.error().message);
  return {};
}

result<void> debezium_source::read_offset(const value& stored) {
  if (stored.is_null()) return {};
  const bool was_copying = !stored["initsync"].is_null() && stored["initsync"] != value(false);
  MOLDAU_TRY(position_.read_copy_entries(stored));
  read_history_entries(stored);
  position_.is_copying = (was_copying && position_.is_copying) || debezium_.copies_at_each_start;
  const std::string_view text = stored["resume_token"].text();
  if (text.empty()) {
    if (was_copying) return {};
    if (stored["sec"].integer() <= 0) return fatal("The stored offset has neither resume_token nor sec");
    position_.start_time = static_cast<std::uint64_t>(stored["sec"].integer()) << 32U |
                           static_cast<std::uint32_t>(stored["ord"].integer());
    return {};
  }
  // Older releases of Debezium stored only the token's hexadecimal text.
  position_.token = values::from_base64(text).value_or("");
  if (!is_valid_bson(position_.token)) position_.token = bson_builder().add_text("_data", text).finish();
  return {};
}

value debezium_source::make_offset(const bson_view& event) const {
  static const value keys[] = {"sec", "ord", "resume_token", "initsync"};
  const auto [seconds, ordinal] = cluster_time_of(event);
  std::vector<value::entry> entries;
  entries.reserve(9);
  entries.emplace_back(keys[0], seconds);
  entries.emplace_back(keys[1], ordinal);
  entries.emplace_back(keys[2], values::to_base64(as_bytes(position_.token)));
  add_history_entries(entries);
  if (position_.is_copying) {
    entries.emplace_back(keys[3], true);
    position_.add_copy_entries(entries);
  }
  return value::map(entries);
}

std::string_view debezium_source::recopy_advice() const {
  return "set snapshot.mode=when_needed, or reset the connector's offsets";
}

result<const debezium_source::collection_plan*> debezium_source::plan_for(const collection_id& which) {
  if (const auto known = plans_.find(which); known != plans_.end()) return &known->second;
  collection_plan plan{.database = which.database, .collection = which.collection};
  MOLDAU_TRY_ASSIGN(plan.is_captured, debezium_.captures(which));
  plan.topic = cdc::topic_name(cdc::join({debezium_.prefix, which.database, which.collection}, debezium_.delimiter));
  const auto named = [&](const char* suffix) {
    return schema::structure(cdc::adjusted_name(plan.topic + suffix, debezium_.schema_names, true));
  };
  plan.key = named(".Key").field("id", schema::string());
  plan.envelope = named(".Envelope")
                      .field("before", json_text_schema())
                      .field("after", json_text_schema())
                      .field("updateDescription", update_description_schema())
                      .field("source", source_schema_)
                      .field("op", schema::string().optional())
                      .field("ts_ms", schema::int64().optional())
                      .field("transaction", cdc::transaction_block_schema());
  for (const field_rule& rule : debezium_.field_rules) {
    MOLDAU_TRY_ASSIGN(const bool applies, rule.collections.matches(which.text()));
    if (applies) plan.rules.push_back(&rule);
  }
  for (const auto& [other, known] : plans_) {
    if (!plan.is_captured || !known.is_captured || known.topic != plan.topic) continue;
    context_->log(severity::warning, "The collections " + other.text() + " and " + which.text() + " share the topic " +
                                         plan.topic + ", so their keys may collide");
  }
  if (plans_.size() >= collection_plans_max) plans_.clear();
  return &(plans_[which] = std::move(plan));
}

result<std::optional<copy_plan>> debezium_source::plan_copy(const collection_id& which) {
  MOLDAU_TRY_ASSIGN(const bool is_captured, debezium_.captures(which));
  MOLDAU_TRY_ASSIGN(const bool is_listed, debezium_.copied.matches(which.text()));
  if (!is_captured || (!debezium_.copied.empty() && !is_listed)) return std::nullopt;
  const auto filter = debezium_.copy_filters.find(which.text());
  if (filter == debezium_.copy_filters.end()) return copy_plan();
  return copy_plan{.pipeline = bson_builder().open("").add("$match", bson_view::of(filter->second)).finish()};
}

result<void> debezium_source::add_copied(const collection_id& from, const bson_view& document, bool is_last,
                                         std::vector<record>& into) {
  return add_change(from, {.operation = "r", .snapshot = is_last ? "last" : "true", .key = document, .after = document},
                    into);
}

result<void> debezium_source::add_event(const bson_view& event, std::vector<record>& into) {
  const std::string_view kind = event["operationType"].text();
  if (kind == "invalidate" || kind == "drop" || kind == "rename") return {};
  const std::string_view operation = kind == "insert" ? "c" : kind == "delete" ? "d" : "u";
  const bson_view names = event["ns"];
  if (kind.empty() || !names["db"].is_string() || !names["coll"].is_string() || !event["documentKey"]["_id"]) {
    return fatal("A change event lacks operationType, ns or documentKey; cursor.pipeline must keep these fields");
  }
  return add_change(
      {std::string(names["db"].text()), std::string(names["coll"].text())},
      {.operation = operation, .key = event["documentKey"], .after = event["fullDocument"], .event = event}, into);
}

result<void> debezium_source::add_change(const collection_id& in, const change& one, std::vector<record>& into) {
  MOLDAU_TRY_ASSIGN(const collection_plan* const plan, plan_for(in));
  if (!plan->is_captured) return {};
  exclusions_->check_fields(plan->rules, one.after);
  const auto id = to_json(one.key["_id"], {.is_compact = true});
  auto envelope = id ? make_envelope(*plan, one) : std::unexpected(id.error());
  if (!envelope) {
    const std::string message =
        "The document " + id.value_or("") + " of " + in.text() + " can't be converted. " + envelope.error().message;
    if (!debezium_.tolerates_errors) return bad_data(message);
    context_->log(severity::warning, "Skipped: " + message);
    task_note(*context_).count_skipped_record();
    return {};
  }
  const value key = value::structure(plan->key, {*id});
  const auto add_record = [&]() -> record& {
    record& out = into.emplace_back();
    out.topic = plan->topic;
    out.key_schema = plan->key;
    out.key = key;
    out.headers = headers_;
    return out;
  };
  record& out = add_record();
  out.value_schema = plan->envelope;
  out.value = *std::move(envelope);
  if (one.operation == "d" && debezium_.has_tombstones) add_record();
  return {};
}

result<value> debezium_source::make_envelope(const collection_plan& plan, const change& one) const {
  if (!one.after.is_document() && has_dotted_name(one.event["updateDescription"]["disambiguatedPaths"])) {
    return bad_data("An updated field has a dot in its name; set capture.mode=change_streams_update_full");
  }
  MOLDAU_TRY_ASSIGN(const value before, document_text(one.event["fullDocumentBeforeChange"], plan.rules, false));
  MOLDAU_TRY_ASSIGN(const value after, document_text(one.after, plan.rules, false));
  MOLDAU_TRY_ASSIGN(const value update, describe_update(one.event["updateDescription"], plan.rules));
  return value::structure(plan.envelope,
                          {before, after, update, make_source(plan, one), one.operation, wall_time_ms()});
}

value debezium_source::make_source(const collection_plan& plan, const change& one) const {
  static const value version(debezium_version);
  static const value connector("mongodb");
  const auto [seconds, ordinal] = cluster_time_of(one.event);
  const bson_view wall_time = one.event["wallTime"];
  const bson_view transaction = one.event["txnNumber"];
  std::int64_t time_ms = seconds < 0 ? 0 : std::int64_t{seconds} * 1000;
  // Bounded, so that the nanoseconds can't overflow.
  if (wall_time) time_ms = std::clamp<std::int64_t>(wall_time.integer(), 0, INT64_MAX / 1'000'000);
  return value::structure(
      source_schema_,
      {version, connector, name_, time_ms, one.snapshot, plan.database, value(), time_ms * 1000, time_ms * 1'000'000,
       plan.collection, ordinal,
       transaction ? value(to_json(one.event["lsid"], {json_mode::strict, true}).value_or("")) : value(),
       transaction ? value(transaction.integer()) : value(), wall_time ? value(time_ms) : value()});
}

void debezium_source::add_heartbeat(std::vector<record>& into) {
  static const schema key_schema = cdc::debezium_schema(schema_type::structure, "connector.common.ServerNameKey")
                                       .field("serverName", schema::string());
  static const schema value_schema =
      cdc::debezium_schema(schema_type::structure, "connector.common.Heartbeat").field("ts_ms", schema::int64());
  record& out = into.emplace_back();
  out.topic = debezium_.heartbeat_topic;
  out.key_schema = key_schema;
  out.key = value::structure(key_schema, {name_});
  out.value_schema = value_schema;
  out.value = value::structure(value_schema, {wall_time_ms()});
}

}  // namespace moldau::connectors::mongodb
