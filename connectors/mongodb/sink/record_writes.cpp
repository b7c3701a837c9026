#include "mongodb/sink/record_writes.hpp"

#include "common/calendar_types.hpp"
#include "common/keyed_rows.hpp"
#include "core/values/field_path.hpp"
#include "core/values/unlikely_times.hpp"
#include "mongodb/bson/from_connect.hpp"
#include "mongodb/bson/json.hpp"
#include "mongodb/bson/scalars.hpp"
#include "mongodb/sink/change_handlers.hpp"

namespace moldau::connectors::mongodb {
namespace {

std::string project(const bson_view& document, const projection& how) {
  return how.keeps_listed ? keep_fields(document, how.paths) : drop_fields(document, how.paths);
}

/// Whether a business key has the field of an AllowList's path. An array or a scalar on the way is compared as a whole.
bool has_key_field(bson_view at, std::string_view path) {
  if (at[path]) at = at[std::exchange(path, {})];
  while (at.is_document() && !path.empty()) {
    const std::string_view part = take_until(path, '.');
    if (part.ends_with('*')) break;
    at = at[part];
  }
  return at.is_document() ? bson_view::of(flatten_fields(at)).has_fields() : static_cast<bool>(at);
}

class write_planner {
 public:
  write_planner(const record& from, const topic_options& options, std::string_view id_suffix)
      : record_(from),
        options_(options),
        id_suffix_(id_suffix),
        is_keyed_(options.applies_changes && classify_keyed_row(from) != keyed_row::none) {}

  result<record_writes> plan() {
    if (!record_.value.is_null()) {
      MOLDAU_TRY_ASSIGN(value_, to_document(record_.value));
    }
    record_writes out{.target = options_.target};
    MOLDAU_TRY(read_name(options_.database_field, out.target.database));
    MOLDAU_TRY(read_name(options_.collection_field, out.target.collection));
    if (options_.handler == change_handler::change_stream) {
      MOLDAU_TRY(apply_change_event(content(), options_.handler_removes_nulls, out));
      return out;
    }
    if (options_.handler != change_handler::none) {
      MOLDAU_TRY(load_key());
      MOLDAU_TRY(apply_debezium_event(key(), content(), options_, out));
      return out;
    }
    for (const post_processor step : options_.chain) MOLDAU_TRY(run(step));
    if (!options_.converted_time_field.empty() && content()) MOLDAU_TRY(convert_time_field(out));
    if (record_.value.kind() == value_kind::map && content()["_id"].front().name.starts_with('$')) {
      return bad_data("The _id has a field that begins with $. Extended JSON needs value.converter=StringConverter");
    }
    out.has_undeletable_id = has_undeletable_id_;
    if (!content() && !options_.tombstone_model && !is_keyed_) {
      return bad_data("The record has no value; set delete.on.null.values=true, or filter tombstones out");
    }
    MOLDAU_TRY_ASSIGN(write_op op,
                      make_op(content() ? options_.model : options_.tombstone_model.value_or(write_model::remove)));
    out.ops.push_back(std::move(op));
    out.has_offset_in_id = has_offset_in_id_;
    return out;
  }

 private:
  [[nodiscard]] bson_view key() const { return bson_view::of(key_); }
  [[nodiscard]] bson_view content() const { return bson_view::of(value_); }

  /// The key is converted only where it is used, since it may be plain text.
  result<void> load_key() {
    if (!key_.empty() || record_.key.is_null()) return {};
    auto converted = to_document(record_.key, map_order::java_hash);
    if (!converted) return bad_data("The key isn't a document. " + converted.error().message);
    key_ = *std::move(converted);
    return {};
  }

  result<void> read_name(const name_source& from, std::string& name) {
    if (from.path.empty()) return {};
    if (from.is_in_key) MOLDAU_TRY(load_key());
    const bson_view found = (from.is_in_key ? key() : content()).find_path(from.path);
    if (!found.is_string()) {
      if (options_.requires_name_fields) return bad_data("The record has no text in the field " + from.path);
      return {};
    }
    const bool is_database = &from == &options_.database_field;
    name = found.text();
    if (name.empty() || name.contains('\0') || name.size() > (is_database ? 63U : 190U) || name.starts_with('.') ||
        name.starts_with("system.") || name.find_first_of(is_database ? "/\\. \"$" : "$") != std::string::npos) {
      return bad_data("The field " + from.path + " doesn't hold a valid name");
    }
    return {};
  }

  result<void> run(post_processor step) {
    if (step == post_processor::rename) return rename();
    if (step == post_processor::rename_by_regex) return rename_by_regex();
    if (step == post_processor::allow_in_key || step == post_processor::block_in_key) {
      MOLDAU_TRY(load_key());
      if (key()) key_ = (step == post_processor::allow_in_key ? keep_fields : drop_fields)(key(), options_.key_fields);
      return {};
    }
    if (!content()) return {};
    if (step == post_processor::add_id) {
      if (const bson_view own = content()["_id"]; own && !options_.overwrites_id) {
        if (options_.tombstone_model != write_model::remove) return {};
        const result<bson_value> of_key = make_id();
        const bool are_integers = of_key && own.is_integer() && of_key->view().is_integer();
        has_undeletable_id_ =
            of_key && (are_integers ? own.integer() != of_key->view().integer() : own.bytes != of_key->bytes);
        return {};
      }
      MOLDAU_TRY_ASSIGN(const bson_value id, make_id());
      value_ = with_field(content(), "_id", id.view());
      has_new_id_ = (options_.id == id_strategy::object_id && !is_keyed_) || options_.id == id_strategy::uuid ||
                    has_offset_in_id_;
    } else if (step == post_processor::add_kafka_position) {
      add_kafka_position();
    } else if (step == post_processor::remove_nulls) {
      value_ = without_nulls(content());
    } else if (step == post_processor::block_in_value) {
      value_ = drop_fields(content(), options_.value_fields);
    } else {
      const std::string kept = keep_fields(content(), options_.value_fields);
      // A compound _id stays whole: without its fields, all records would overwrite one document.
      const bool has_compound_id = bson_view::of(kept)["_id"].is_document();
      value_ = has_compound_id ? with_field(bson_view::of(kept), "_id", content()["_id"]) : kept;
    }
    return {};
  }

  result<void> rename() {
    const auto for_key = options_.renames.lower_bound("key.");
    if (for_key != options_.renames.end() && for_key->first.starts_with("key.")) {
      MOLDAU_TRY(load_key());
      if (key()) {
        MOLDAU_TRY_ASSIGN(key_, rename_fields(key(), "key", options_.renames));
      }
    }
    if (content()) {
      MOLDAU_TRY_ASSIGN(value_, rename_fields(content(), "value", options_.renames));
    }
    return {};
  }

  result<void> rename_by_regex() {
    // A key of plain text has no fields to rename.
    if (load_key() && key()) {
      MOLDAU_TRY_ASSIGN(key_, rename_fields(key(), "key", {}, options_.regex_renames));
    }
    if (content()) {
      MOLDAU_TRY_ASSIGN(value_, rename_fields(content(), "value", {}, options_.regex_renames));
    }
    return {};
  }

  [[nodiscard]] std::string kafka_position(char separator) const {
    return record_.topic + separator + std::to_string(record_.partition.value_or(0)) + separator +
           std::to_string(record_.offset);
  }

  void add_kafka_position() {
    value_ = with_field(content(), "topic-partition-offset", bson_value::of_text(kafka_position('-')).view());
    if (!record_.timestamp_ms) return;
    bson_value time{.type = bson_type::int64};
    append_number(time.bytes, *record_.timestamp_ms);
    const bool is_append_time = record_.timestamp_type == timestamp_type::log_append_time;
    value_ = with_field(content(), is_append_time ? "LOG_APPEND_TIME" : "CREATE_TIME", time.view());
  }

  result<void> convert_time_field(record_writes& to) {
    const bson_view field = content()[options_.converted_time_field];
    if (field.type == bson_type::date) return {};
    // Milliseconds have 13 digits from 2001 to 2286. Other runs of digits may be dates, such as 20210712.
    std::optional<std::int64_t> time_ms = field.text().size() == 13 ? parse<std::int64_t>(field.text()) : std::nullopt;
    if (!time_ms) time_ms = parse_iso_time_ms(field.text());
    if (field.is_integer() || (field.type == bson_type::float64 && field.integer() != 0)) time_ms = field.integer();
    const schema type = values::find_field_type(record_.value.type(), options_.converted_time_field);
    if (field.is_integer() && is_calendar_type(type)) {
      MOLDAU_TRY_ASSIGN(values::exact_time time,
                        values::read_time(values::logical_type_of(type), value(field.integer())));
      // MongoDB's dates have no finer digits, so text loses them too.
      time.nanoseconds -= time.nanoseconds % 1'000'000;
      time_ms = time.count(3);
    } else if (time_ms && !field.is_string()) {
      to.unlikely_time = values::describe_unlikely_time(*time_ms, 1'000'000, options_.converted_time_field);
    }
    if (!time_ms) {
      return bad_data(
          "timeseries.timefield.auto.convert needs whole milliseconds or a time such as "
          "2024-01-31T12:00:00Z, but the field " +
          options_.converted_time_field + " is " + (field ? to_json(field).value_or("").substr(0, 100) : "missing"));
    }
    bson_value date{.type = bson_type::date};
    append_number(date.bytes, *time_ms);
    value_ = with_field(content(), options_.converted_time_field, date.view());
    return {};
  }

  result<bson_value> make_id() {
    switch (options_.id) {
      case id_strategy::object_id:
        return is_keyed_ ? make_row_id() : make_object_id();
      case id_strategy::uuid:
        return options_.has_binary_uuids ? new_uuid() : bson_value::of_text(uuid_text(new_uuid().view().binary()));
      case id_strategy::kafka_position:
        has_offset_in_id_ = true;
        return bson_value::of_text(kafka_position('#').append(id_suffix_));
      case id_strategy::full_key:
      case id_strategy::partial_key:
      case id_strategy::partial_value:
        return make_compound_id();
      default:
        return find_provided_id();
    }
  }

  /// A record that comes again after a crash gets the same id, and so replaces its own document.
  [[nodiscard]] result<bson_value> make_object_id() const {
    if (!record_.timestamp_ms) return new_object_id();
    std::uint64_t origin = 0xcbf29ce484222325U;
    for (const char byte : record_.original_topic + "#" + std::to_string(record_.original_partition)) {
      origin = (origin ^ static_cast<unsigned char>(byte)) * 0x100000001b3U;
    }
    bson_value id{.type = bson_type::object_id};
    const auto append = [&](std::uint64_t number, unsigned size) {
      while (size-- > 0) id.bytes += static_cast<char>(number >> (size * 8U));
    };
    append(static_cast<std::uint64_t>(*record_.timestamp_ms / 1000), 4);
    append(origin ^ (origin >> 32U), 4);
    // A partition has fewer than 2^32 records in one second.
    append(static_cast<std::uint64_t>(record_.original_offset), 4);
    return id;
  }

  result<bson_value> make_row_id() {
    MOLDAU_TRY(load_key());
    if (const bson_view own = key()["_id"]) return bson_value::copy_of(own);
    return bson_value{.type = bson_type::document, .bytes = key_};
  }

  result<bson_value> make_compound_id() {
    bson_value id{.type = bson_type::document};
    if (options_.id == id_strategy::partial_value) {
      id.bytes = project(content(), options_.id_projection);
      // Unless an earlier post-processor has changed the document, the order can be Java's.
      if (record_.value.kind() == value_kind::map && options_.chain.front() == post_processor::add_id) {
        MOLDAU_TRY_ASSIGN(const std::string ordered, to_document(record_.value, map_order::java_hash));
        id.bytes = project(bson_view::of(ordered), options_.id_projection);
      }
    } else {
      MOLDAU_TRY(load_key());
      id.bytes = options_.id == id_strategy::full_key || !key() ? key_ : project(key(), options_.id_projection);
    }
    // All such records would overwrite one document.
    if (!id.view().has_fields()) return bad_data("The record has none of the fields of its _id");
    return id;
  }

  result<bson_value> find_provided_id() {
    const bool is_in_key = options_.id == id_strategy::id_in_key || options_.id == id_strategy::uuid_in_key;
    if (is_in_key) MOLDAU_TRY(load_key());
    const bson_view id = (is_in_key ? key() : content())["_id"];
    if (id.is_null()) return bad_data(is_in_key ? "The key has no _id" : "The value has no _id");
    if (options_.id == id_strategy::id_in_key || options_.id == id_strategy::id_in_value)
      return bson_value::copy_of(id);
    if (id.binary().size() == 16 && (id.bytes[4] == 3 || id.bytes[4] == uuid_subtype)) return bson_value::copy_of(id);
    auto uuid = parse_uuid(id.text());
    if (!uuid) return bad_data("The _id isn't a UUID");
    return *std::move(uuid);
  }

  /// With a part missing, the filter would match the documents of other keys.
  [[nodiscard]] result<std::string> business_key_filter(const bson_view& id) const {
    if (options_.id != id_strategy::partial_key && options_.id != id_strategy::partial_value) {
      return std::string(id.bytes);
    }
    for (const std::string& path : options_.id_projection.paths) {
      if (options_.id_projection.keeps_listed && !has_key_field(id, path)) {
        return bad_data("The record lacks the field " + path +
                        " of its business key. For a nested document, list its fields or " + path + ".**");
      }
    }
    return flatten_fields(id);
  }

  result<write_op> make_removal(write_model model) {
    MOLDAU_TRY(load_key());
    if (!key()) return bad_data("The record has no key that names the document to delete");
    if (content() && model == write_model::remove) {
      return write_op::remove(key()["_id"] ? key() : bson_view::of(id_filter(key())));
    }
    MOLDAU_TRY_ASSIGN(const bson_value id, make_id());
    if (model == write_model::remove) return write_op::remove(bson_view::of(id_filter(id.view())));
    MOLDAU_TRY_ASSIGN(const std::string filter, business_key_filter(id.view()));
    return write_op::remove(bson_view::of(filter));
  }

  /// Removes the fields that hold the placeholder for an unchanged large value. Returns the model that keeps their
  /// stored values.
  result<write_model> drop_placeholders(write_model model) {
    std::vector<std::string> names;
    bool has_dotted_name = false;
    for (const bson_view& one : content()) {
      if (is_unavailable(one, options_.placeholder)) names.emplace_back(one.name);
      has_dotted_name = has_dotted_name || one.name.contains('.');
    }
    if (names.empty()) return model;
    // A new document has no stored value, and an update would take a dot for a path.
    if (model == write_model::insert || has_new_id_ || has_dotted_name || std::ranges::count(names, "_id") > 0) {
      return bad_data("The field " + names.front() +
                      " holds only the placeholder for a large value that an update has left alone. Set REPLICA "
                      "IDENTITY FULL on the source table, or replace documents by their row's key with "
                      "document.id.strategy. To store the placeholder, set unavailable.value.placeholder to nothing");
    }
    for (const std::string& name : names) value_ = with_field(content(), name, {});
    if (model == write_model::replace) return write_model::update;
    return model == write_model::replace_by_business_key ? write_model::update_by_business_key : model;
  }

  result<write_op> make_op(write_model model) {
    if (model == write_model::remove || model == write_model::remove_by_tombstone_key) return make_removal(model);
    const bool adds_times = model == write_model::update_with_times || model == write_model::update_by_business_key;
    if (model != write_model::remove_by_business_key) {
      MOLDAU_TRY_ASSIGN(model, drop_placeholders(model));
    }
    if (model == write_model::insert) return write_op::insert(content());
    const bson_view id = content()["_id"];
    if (!id) return bad_data("The document has no _id; a projector may have removed it");
    if (model == write_model::replace) return write_op::replace(bson_view::of(id_filter(id)), content(), true);

    std::string filter = id_filter(id);
    if (model >= write_model::replace_by_business_key) {
      if (!id.is_document()) {
        return bad_data("A business key needs an _id that is a document; see document.id.strategy.overwrite.existing");
      }
      MOLDAU_TRY_ASSIGN(filter, business_key_filter(id));
    }
    if (model == write_model::remove_by_business_key) return write_op::remove(bson_view::of(filter));
    const std::string fields = with_field(content(), "_id", {});
    if (model == write_model::replace_by_business_key) {
      return write_op::replace(bson_view::of(filter), bson_view::of(fields), true);
    }
    bson_builder operators;
    operators.open("$set");
    for (const bson_view& one : bson_view::of(fields)) {
      if (!adds_times || (one.name != "_modifiedTS" && one.name != "_insertedTS")) operators.add(one);
    }
    if (adds_times) {
      const std::int64_t now_ms = wall_time_ms();
      operators.add_number("_modifiedTS", bson_type::date, now_ms).close();
      operators.open("$setOnInsert");
      if (const bson_view own = content()["_insertedTS"]; !own.is_null()) {
        operators.add(own);
      } else {
        operators.add_number("_insertedTS", bson_type::date, now_ms);
      }
    }
    return write_op::update(bson_view::of(filter), bson_view::of(operators.finish()), true);
  }

  const record& record_;
  const topic_options& options_;
  std::string_view id_suffix_;
  bool is_keyed_;
  std::string key_;
  std::string value_;
  bool has_undeletable_id_ = false;
  bool has_offset_in_id_ = false;
  bool has_new_id_ = false;
};

}  // namespace

result<record_writes> plan_writes(const record& from, const topic_options& options, std::string_view id_suffix) {
  return write_planner(from, options, id_suffix).plan();
}

}  // namespace moldau::connectors::mongodb
