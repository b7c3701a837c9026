#include "connect/transforms/records.hpp"

#include <fmt/format.h>

#include <algorithm>

#include "connect/data/date_format.hpp"
#include "connect/data/guess.hpp"

namespace moldau::connect {
namespace {

void replace_all(std::string& in, std::string_view what, std::string_view by) {
  for (auto at = in.find(what); at != std::string::npos; at = in.find(what, at + by.size())) {
    in.replace(at, what.size(), by);
  }
}

}  // namespace

config_definition drop_headers::definition() {
  return {{.name = "headers",
           .type = config_type::list,
           .is_required = true,
           .importance = importance::high,
           .doc = "Names of headers to leave out.",
           .check = check_not_empty}};
}
result<void> drop_headers::configure(const settings& with) {
  names_ = with.list("headers");
  return {};
}
result<std::optional<record>> drop_headers::apply(record in) {
  std::erase_if(in.headers, [&](const header& one) { return std::ranges::find(names_, one.name) != names_.end(); });
  return in;
}

config_definition insert_header::definition() {
  return {{.name = "header", .is_required = true, .importance = importance::high, .doc = "The new header's name."},
          {.name = "value.literal",
           .is_required = true,
           .importance = importance::high,
           .doc = "Its value; what looks like a number or date becomes one."}};
}
result<void> insert_header::configure(const settings& with) {
  typed_value content = guess(with.text("value.literal"));
  added_ = {std::string(with.text("header")), std::move(content.schema), std::move(content.value)};
  return {};
}
result<std::optional<record>> insert_header::apply(record in) {
  in.headers.push_back(added_);
  return in;
}

config_definition header_from::definition() {
  const auto list = [](std::string name, std::string doc) {
    return config_key{.name = std::move(name),
                      .type = config_type::list,
                      .is_required = true,
                      .importance = importance::high,
                      .doc = std::move(doc),
                      .check = check_not_empty};
  };
  return {list("fields", "Fields that go into headers."),
          list("headers", "The headers' names, in the same order."),
          {.name = "operation",
           .is_required = true,
           .importance = importance::high,
           .doc = "Whether the fields stay.",
           .choices = {"move", "copy"}},
          replace_null_key()};
}
result<void> header_from::configure(const settings& with) {
  fields_ = with.list("fields");
  headers_ = with.list("headers");
  if (fields_.size() != headers_.size()) {
    return fail(errc::invalid_argument, "'fields' config must have the same number of elements as 'headers' config.");
  }
  moves_ = with.text("operation") == "move";
  replaces_null_ = with.flag("replace.null.with.default");
  return {};
}
result<typed_value> header_from::change(typed_value part, record& whole) {
  MOLDAU_TRY(need_fields(part));
  const auto is_moved = [&](std::string_view name) { return std::ranges::find(fields_, name) != fields_.end(); };
  for (std::size_t i = 0; i < fields_.size(); ++i) {
    header added{.name = headers_[i]};
    if (part.schema) {
      const auto index = part.schema.index_of(fields_[i]);
      if (!index) return bad_data(fmt::format("Field {} doesn't exist", fields_[i]));
      added.schema = part.schema.field_type(*index);
      added.value = field_value(part.value, *index, replaces_null_);
    } else {
      added.value = part.value[fields_[i]];
    }
    whole.headers.push_back(std::move(added));
  }
  if (!moves_) return part;
  if (!part.schema) {
    std::vector<value::entry> entries;
    for (std::size_t i = 0; i < part.value.map_size(); ++i) {
      if (!is_moved(part.value.map_key(i).text())) {
        entries.emplace_back(part.value.map_key(i), part.value.map_value(i));
      }
    }
    return typed_value{{}, value::map(entries)};
  }
  const auto make_schema = [&] {
    schema_parts parts = basics_of(part.schema);
    for (std::size_t i = 0; i < part.schema.field_count(); ++i) {
      const std::string_view name = part.schema.field_name(i);
      if (!is_moved(name)) parts.fields.emplace_back(name, part.schema.field_type(i));
    }
    return parts;
  };
  MOLDAU_TRY_ASSIGN(const schema type, schemas_.get(part.schema, make_schema));
  std::vector<value> fields;
  for (std::size_t i = 0; i < part.schema.field_count(); ++i) {
    if (!is_moved(part.schema.field_name(i))) fields.push_back(field_value(part.value, i, replaces_null_));
  }
  return typed_value{type, value::structure(type, fields)};
}

config_definition regex_router::definition() {
  return {{.name = "regex",
           .is_required = true,
           .importance = importance::high,
           .doc = "An expression that the whole name of a topic matches.",
           .check = values::check_java_pattern},
          {.name = "replacement",
           .is_required = true,
           .importance = importance::high,
           .doc = "The new name, with $1 for the first group."}};
}
result<void> regex_router::configure(const settings& with) {
  MOLDAU_TRY_ASSIGN(pattern_, values::java_pattern::compile(with.text("regex")));
  replacement_ = with.text("replacement");
  return {};
}
result<std::optional<record>> regex_router::apply(record in) {
  MOLDAU_TRY_ASSIGN(const bool is_match, pattern_.matches(in.topic));
  if (is_match) {
    MOLDAU_TRY_ASSIGN(in.topic, pattern_.replace_first(in.topic, replacement_));
  }
  return in;
}

config_definition timestamp_router::definition() {
  return {{.name = "topic.format",
           .default_value = "${topic}-${timestamp}",
           .importance = importance::high,
           .doc = "The new name, from ${topic} and ${timestamp}."},
          {.name = "timestamp.format",
           .default_value = "yyyyMMdd",
           .importance = importance::high,
           .doc = "How the time looks in it, as Java's SimpleDateFormat has it."}};
}
result<void> timestamp_router::configure(const settings& with) {
  topic_format_ = with.text("topic.format");
  MOLDAU_TRY_ASSIGN(timestamp_format_, date_format::compile(with.text("timestamp.format")));
  return {};
}
result<std::optional<record>> timestamp_router::apply(record in) {
  if (!in.timestamp_ms) return bad_data(fmt::format("Timestamp missing on record of topic {}", in.topic));
  std::string name = topic_format_;
  replace_all(name, "${topic}", in.topic);
  replace_all(name, "${timestamp}", timestamp_format_.format(*in.timestamp_ms));
  in.topic = std::move(name);
  return in;
}

config_definition has_header_key::definition() {
  return {{.name = "name", .is_required = true, .doc = "A header's name.", .check = check_not_empty}};
}
result<void> has_header_key::configure(const settings& with) {
  name_ = with.text("name");
  return {};
}
result<bool> has_header_key::test(const record& of) {
  return std::ranges::find(of.headers, name_, &header::name) != of.headers.end();
}

config_definition topic_name_matches::definition() {
  return {{.name = "pattern",
           .is_required = true,
           .doc = "An expression that the topic's whole name matches.",
           .check = values::check_java_pattern}};
}
result<void> topic_name_matches::configure(const settings& with) {
  MOLDAU_TRY_ASSIGN(pattern_, values::java_pattern::compile(with.text("pattern")));
  return {};
}
result<bool> topic_name_matches::test(const record& of) {
  return pattern_.matches(of.topic);
}

}  // namespace moldau::connect
