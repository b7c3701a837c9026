#include "mongodb/source/source.hpp"

#include "common/task_note.hpp"
#include "core/values/common_settings.hpp"
#include "mongodb/bson/to_connect.hpp"

namespace moldau::connectors::mongodb {
namespace {

/// For messages and offsets.
std::string relaxed_text(const bson_view& from) {
  return to_json(from).value_or("(not UTF-8)");
}

}  // namespace

std::vector<config_mistake> mongo_source::check(const settings& with) {
  const auto options = source_options::from(with);
  return options ? std::vector<config_mistake>() : mistakes_of(options.error());
}

bool mongo_source::supports_exactly_once(const settings& with) {
  const auto options = source_options::from(with);
  return options && (options->is_copy_resumable || !options->first_position.is_copying);
}

result<void> mongo_source::start(const settings& with, connect::source_context& context) {
  context_ = &context;
  MOLDAU_TRY_ASSIGN(source_, source_options::from(with));
  options_ = source_.capture;
  inference_ = schema_inference(inference_style::mongodb, values::common::is_on(with, values::common::typed_values));
  position_ = source_.first_position;
  partition_ = value::map({{"ns", source_.partition_name}});
  const value stored = context.stored_offset(partition_);
  if (stored.is_null()) return {};
  const bool was_copying = !stored["copy"].is_null();
  MOLDAU_TRY_ASSIGN(const bool has_progress, position_.read_copy_entries(stored));
  // The Java connector stores no token during its copy, so that copy starts again.
  if (was_copying && !has_progress) return {};
  position_.is_copying = was_copying && position_.is_copying;
  auto token = parse_json_document(stored["_id"].text());
  if (!token) return fatal("The stored offset's _id isn't a resume token. " + token.error().message);
  position_.token = *std::move(token);
  read_history_entries(stored);
  return {};
}

value mongo_source::make_offset(const bson_view& /*event*/) const {
  static const value id_key("_id");
  const value token(relaxed_text(bson_view::of(position_.token)));
  std::vector<value::entry> entries;
  entries.reserve(7);
  entries.emplace_back(id_key, token);
  add_history_entries(entries);
  if (!position_.is_copying) return value::map(entries);
  entries.emplace_back("copy", "true");
  position_.add_copy_entries(entries);
  return value::map(entries);
}

std::string_view mongo_source::recopy_advice() const {
  return "set startup.mode=copy_existing, and reset the connector's offsets or choose a new offset.partition.name";
}

result<std::optional<copy_plan>> mongo_source::plan_copy(const collection_id& which) {
  if (source_.copied_names) {
    MOLDAU_TRY_ASSIGN(const bool is_copied, source_.copied_names->matches(which.text()));
    if (!is_copied) return std::nullopt;
  }
  // The server makes each document look like an insert, so that the stream's pipeline applies to it too.
  bson_builder stages;
  const auto add_stage = [&](std::string_view name) -> bson_builder& { return stages.open("").open(name); };
  stages.add_all(bson_view::of(source_.copy_pipeline));
  add_stage("$replaceRoot").open("newRoot").open("_id").add_text("_id", "$_id").add_flag("copyingData", true).close();
  stages.add_text("operationType", "insert").open("documentKey").add_text("_id", "$_id").close();
  stages.add_text("fullDocument", "$$ROOT").open("ns").open("$literal");
  stages.add_text("db", which.database).add_text("coll", which.collection).close().close().close().close().close();
  stages.add_all(bson_view::of(options_.pipeline));
  return copy_plan{.pipeline = stages.finish(), .id_path = source_.is_copy_resumable ? "_id._id" : ""};
}

result<void> mongo_source::add_copied(const collection_id& /*from*/, const bson_view& document, bool /*is_last*/,
                                      std::vector<record>& into) {
  return add_event(document, into);
}

result<void> mongo_source::add_event(const bson_view& event, std::vector<record>& into) {
  const bson_view names = event["ns"];
  if (names["db"].text().empty()) {
    if (event["operationType"].text() == "invalidate") return {};
    return fatal("A change event lacks ns.db, which names its topic; the pipeline must keep the field ns");
  }
  const bson_view content = source_.has_documents_only ? event["fullDocument"] : event;
  const bool is_tombstone = source_.has_tombstones && !content;
  if (!is_tombstone && !content.is_document()) return {};

  bson_view key = source_.keys_by_document ? event["documentKey"] : bson_view();
  std::string token_key;
  if (source_.key.form == output_format::kind::given_schema) {
    key = event;
  } else if (!key.is_document()) {
    token_key = bson_builder().add(event["_id"]).finish();
    key = bson_view::of(token_key);
  }
  MOLDAU_TRY_ASSIGN(const std::string_view topic, source_.topics.topic_of(names["db"].text(), names["coll"].text()));
  if (topic.empty()) return {};
  record& out = into.emplace_back();
  out.topic = topic;
  result<void> done = convert(source_.key, key, out.key_schema, out.key);
  if (done && !is_tombstone) done = convert(source_.value, content, out.value_schema, out.value);
  if (done) return {};
  into.pop_back();
  return handle_bad_event(done.error(), key, content, event, into);
}

result<void> mongo_source::convert(const output_format& how, const bson_view& document, schema& type, value& content) {
  if (how.form == output_format::kind::json) {
    MOLDAU_TRY_ASSIGN(const std::string text, to_json(document, {.mode = source_.json}));
    type = schema::string();
    content = text;
  } else if (how.form == output_format::kind::bson) {
    type = schema::bytes();
    content = value::bytes(as_bytes(document.bytes));
  } else {
    type = how.given;
    if (!type) {
      MOLDAU_TRY_ASSIGN(type, inference_.infer(document, "default"));
    }
    MOLDAU_TRY_ASSIGN(content, to_value(type, document, source_.json));
  }
  return {};
}

result<void> mongo_source::handle_bad_event(const error& why, const bson_view& key, const bson_view& content,
                                            const bson_view& event, std::vector<record>& into) {
  const std::string message = "The document " + relaxed_text(event["documentKey"]) + " of " +
                              relaxed_text(event["ns"]) + " can't be converted. " + why.message;
  if (!source_.tolerates_errors) return bad_data(message);
  if (source_.dead_letter_topic.empty()) {
    context_->log(severity::warning, "Skipped: " + message);
    task_note(*context_).count_skipped_record();
    return {};
  }
  context_->log(severity::warning, "Sent to " + source_.dead_letter_topic + ": " + message);
  record& out = into.emplace_back();
  out.topic = source_.dead_letter_topic;
  out.key_schema = out.value_schema = schema::string();
  out.key = relaxed_text(key);
  out.value = relaxed_text(content);
  return {};
}

void mongo_source::add_heartbeat(std::vector<record>& into) {
  if (!into.empty() || std::exchange(heartbeat_token_, position_.token) == position_.token) return;
  record& out = into.emplace_back();
  out.topic = source_.heartbeat_topic;
  out.key_schema = schema::string();
  out.key = relaxed_text(bson_view::of(position_.token));
  out.value_schema = schema::bytes().optional();
}

}  // namespace moldau::connectors::mongodb
