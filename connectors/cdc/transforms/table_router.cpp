#include "cdc/transforms/table_router.hpp"

#include <cstddef>
#include <vector>

#include "cdc/transforms/unwrap.hpp"

namespace moldau::connectors::cdc {

config_definition table_router::definition() {
  connect::config_key topics = text_key("topic.regex", std::nullopt, "Matches the whole names of the topics to route");
  topics.is_required = true;
  topics.check = values::check_java_pattern;
  connect::config_key replacement = text_key("topic.replacement", std::nullopt, "The new topic, with $1 for a group");
  replacement.is_required = true;
  connect::config_key tables = text_key("key.field.regex", std::nullopt, "Matches the original topic");
  tables.check = values::check_java_pattern;
  return {
      std::move(topics),
      std::move(replacement),
      flag_key("key.enforce.uniqueness", true, "Adds a field with the original topic to each key"),
      text_key("key.field.name", "__dbz__physicalTableIdentifier", "That field's name"),
      std::move(tables),
      text_key("key.field.replacement", std::nullopt, "That field's value, with the groups of key.field.regex"),
      choice_key("schema.name.adjustment.mode", {"none", "avro", "avro_unicode"},
                 "Makes the schemas' names valid for Avro"),
      number_key("logical.table.cache.size", 16, 0, "Has no effect, because all tables are cached"),
  };
}

result<void> table_router::configure(const settings& with) {
  settings_ = with;
  if (trim(with.text("topic.replacement")).empty()) return fatal("topic.replacement must name a topic");
  MOLDAU_TRY_ASSIGN(topics_, values::java_pattern::compile(with.text("topic.regex")));
  if (with.flag("key.enforce.uniqueness")) {
    key_field_ = trim(with.text("key.field.name"));
    if (key_field_.empty()) return fatal("key.field.name must name a field");
  }
  const std::string_view tables = trim(with.text("key.field.regex"));
  if (tables.empty() != trim(with.text("key.field.replacement")).empty()) {
    return fatal("key.field.regex and key.field.replacement need each other");
  }
  if (!tables.empty()) {
    MOLDAU_TRY_ASSIGN(tables_, values::java_pattern::compile(tables));
  }
  if (is_set_to(with, "schema.name.adjustment.mode", "avro")) schema_names_ = name_adjustment::avro;
  if (is_set_to(with, "schema.name.adjustment.mode", "avro_unicode")) schema_names_ = name_adjustment::avro_unicode;
  return {};
}

result<table_router::route*> table_router::find_route(const std::string& topic) {
  if (const auto known = routes_.find(topic); known != routes_.end()) return &known->second;
  route made;
  MOLDAU_TRY_ASSIGN(const bool is_routed, topics_.matches(topic));
  if (is_routed) {
    MOLDAU_TRY_ASSIGN(made.topic, topics_.replace_first(topic, trim(settings_.text("topic.replacement"))));
    if (made.topic.empty()) return bad_data("topic.replacement gives the topic " + topic + " an empty name");
    made.table = topic;
  }
  if (is_routed && tables_) {
    MOLDAU_TRY_ASSIGN(const bool is_match, tables_->matches(topic));
    if (is_match) {
      MOLDAU_TRY_ASSIGN(made.table, tables_->replace_first(topic, trim(settings_.text("key.field.replacement"))));
    }
  }
  return &routes_.emplace(topic, std::move(made)).first->second;
}

result<void> table_router::change_key(route& to, record& one) const {
  if (one.key.is_null()) return {};
  if (one.key.kind() != value_kind::structure) {
    return bad_data(
        "ByLogicalTableRouter needs the keys of change events, with their schemas. Put it before the "
        "transforms that change keys, or use RegexRouter");
  }
  auto& [original, changed] = to.key;
  if (!original.is(one.key.type())) {
    schema_parts parts = one.key.type().parts();
    parts.name = adjusted_name(to.topic + ".Key", schema_names_, true);
    if (!key_field_.empty()) {
      if (one.key.type().index_of(key_field_)) {
        return bad_data("The key already has a field " + key_field_ + ". Choose another key.field.name");
      }
      parts.fields.emplace_back(key_field_, schema::string());
    }
    original = one.key.type();
    changed = schema(parts);
  }
  std::vector<value> fields(one.key.items().begin(), one.key.items().end());
  if (!key_field_.empty()) fields.push_back(to.table);
  one.key_schema = changed;
  one.key = value::structure(changed, fields);
  return {};
}

void table_router::rename_envelope(route& to, record& one) const {
  const auto is_row = [](std::string_view field) { return field == "before" || field == "after"; };
  auto& [original, changed] = to.envelope;
  if (!original.is(one.value.type())) {
    schema_parts parts = one.value.type().parts();
    parts.name = adjusted_name(to.topic + ".Envelope", schema_names_, true);
    const schema& after = one.value.type().field_type(one.value.type().index_of("after").value_or(0));
    const schema row = after.named(adjusted_name(to.topic + ".Value", schema_names_, true));
    for (auto& [name, type] : parts.fields) {
      if (is_row(name) && type == after) type = row;
    }
    original = one.value.type();
    changed = schema(parts);
  }
  std::vector<value> fields(one.value.items().begin(), one.value.items().end());
  for (std::size_t i = 0; i < fields.size(); ++i) {
    if (is_row(changed.field_name(i)) && fields[i].kind() == value_kind::structure) {
      fields[i] = value::structure(changed.field_type(i), fields[i].items());
    }
  }
  one.value_schema = changed;
  one.value = value::structure(changed, fields);
}

result<std::optional<record>> table_router::apply(record in) {
  MOLDAU_TRY_ASSIGN(route* const to, find_route(in.topic));
  if (to->topic.empty()) return in;
  MOLDAU_TRY(change_key(*to, in));
  // MongoDB's events have their documents as text.
  const auto after = is_change_envelope(in) ? in.value.type().index_of("after") : std::nullopt;
  if (after && in.value.type().field_type(*after).type() == schema_type::structure) rename_envelope(*to, in);
  in.topic = to->topic;
  return in;
}

}  // namespace moldau::connectors::cdc
