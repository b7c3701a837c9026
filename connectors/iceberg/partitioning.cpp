#include "partitioning.hpp"

#include <algorithm>
#include <array>

namespace moldau::connectors::iceberg {
namespace {

constexpr std::array<std::string_view, 8> transform_names = {"identity", "bucket", "truncate", "year",
                                                             "month",    "day",    "hour",     "void"};
constexpr std::int32_t first_partition_field_id = 1000;

std::optional<partition_transform> transform_named(std::string_view name, std::string_view parameter) {
  const auto* const found = std::ranges::find(transform_names, name);
  if (found == transform_names.end()) return std::nullopt;
  const partition_transform out{static_cast<transform_kind>(found - transform_names.begin()),
                                connect::detail::parse<std::int32_t>(parameter).value_or(0)};
  const bool has_parameter = out.kind == transform_kind::bucket || out.kind == transform_kind::truncate;
  return (has_parameter ? out.parameter > 0 : parameter.empty()) ? std::optional(out) : std::nullopt;
}

result<partition_term> parse_term(std::string_view text) {
  const std::size_t open = text.find('(');
  if (open == std::string_view::npos && !text.empty()) return partition_term{std::string(text), {}};
  if (text.ends_with(')') && open < text.size()) {
    std::string_view name = connect::detail::trim(text.substr(0, open));
    if (name.ends_with('s')) name.remove_suffix(1);
    auto arguments = connect::detail::split(text.substr(open + 1, text.size() - open - 2));
    // Spark has the number first.
    if (arguments.size() == 2 && !connect::detail::parse<std::int32_t>(arguments[1]))
      std::swap(arguments[0], arguments[1]);
    const auto transform = transform_named(name, arguments.size() == 2 ? arguments[1] : "");
    if (transform && !arguments.empty() && arguments.size() <= 2) return partition_term{arguments[0], *transform};
  }
  return fatal("'" + std::string(text) +
               "' must be a column, year(c), month(c), day(c), hour(c), bucket(c, N) or truncate(c, N)");
}

result<partition_field> bind_field(std::int32_t id, const std::string& name, partition_transform transform,
                                   const field& source) {
  if (!transform.accepts(source)) {
    return fatal("The column " + source.name + " of type " + type_name(source) + " can't be partitioned by " +
                 transform.text());
  }
  partition_field out{transform, source, source};
  if (transform.kind == transform_kind::day) {
    out.output = {.kind = type_kind::date};
  } else if (transform.kind == transform_kind::bucket ||
             (transform.kind >= transform_kind::year && transform.kind <= transform_kind::hour)) {
    out.output = {.kind = type_kind::int32};
  }
  out.output.id = id;
  out.output.name = name;
  return out;
}

}  // namespace

std::string partition_transform::text() const {
  const std::string name(transform_names.at(static_cast<std::size_t>(kind)));
  return parameter > 0 ? name + "[" + std::to_string(parameter) + "]" : name;
}

result<std::vector<partition_term>> parse_partition_terms(std::string_view text) {
  std::vector<partition_term> out;
  if (connect::detail::trim(text).empty()) return out;
  std::size_t from = 0;
  bool is_in_brackets = false;
  for (std::size_t at = 0; at <= text.size(); ++at) {
    if (at < text.size() && (text[at] == '(' || text[at] == ')')) is_in_brackets = text[at] == '(';
    if (at < text.size() && (text[at] != ',' || is_in_brackets)) continue;
    MOLDAU_TRY_ASSIGN(partition_term term, parse_term(connect::detail::trim(text.substr(from, at - from))));
    out.push_back(std::move(term));
    from = at + 1;
  }
  return out;
}

result<partition_spec> make_spec(const std::vector<partition_term>& terms, const field& root, bool ignores_case) {
  partition_spec out;
  std::int32_t id = first_partition_field_id;
  for (const auto& [column, transform] : terms) {
    const field* const source = find_by_path(root, column, ignores_case);
    if (source == nullptr) return bad_data("The first record has no field " + column + " to partition by");
    // The names that Iceberg's own library chooses.
    std::string name = column.contains('.') ? column : source->name;
    if (transform.kind == transform_kind::truncate) {
      name += "_trunc";
    } else if (transform.kind != transform_kind::identity) {
      name.append("_").append(transform_names.at(static_cast<std::size_t>(transform.kind)));
    }
    auto bound = bind_field(id++, name, transform, *source);
    if (!bound)
      return fatal(bound.error().message +
                   ". Create the table yourself, or change the field's type with a transform such as "
                   "TimestampConverter or Cast");
    out.fields.push_back(*std::move(bound));
  }
  return out;
}

result<partition_spec> parse_spec(const value& json, const field& root) {
  partition_spec out{.id = json_int(json["spec-id"])};
  for (const value& one : json["fields"].items()) {
    const std::string_view text = one["transform"].text();
    const std::size_t open = text.ends_with(']') ? text.find('[') : std::string_view::npos;
    const auto transform =
        transform_named(text.substr(0, open), open < text.size() ? text.substr(open + 1, text.size() - open - 2) : "");
    if (!transform) return fatal("The partition transform " + std::string(text) + " isn't supported");
    const field dropped{.id = json_int(one["source-id"]), .kind = type_kind::int32};
    const field* const source = find_by_id(root, dropped.id);
    if (source == nullptr && transform->kind != transform_kind::always_null) {
      return fatal("The table's partition spec names a column that its schema lacks");
    }
    MOLDAU_TRY_ASSIGN(partition_field bound, bind_field(json_int(one["field-id"]), std::string(one["name"].text()),
                                                        *transform, source == nullptr ? dropped : *source));
    out.fields.push_back(std::move(bound));
  }
  return out;
}

value spec_json(const partition_spec& spec) {
  std::vector<value> fields;
  for (const partition_field& one : spec.fields) {
    fields.push_back(value::map({{"name", one.output.name},
                                 {"transform", one.transform.text()},
                                 {"source-id", one.source.id},
                                 {"field-id", one.output.id}}));
  }
  return value::map({{"spec-id", spec.id}, {"fields", value::array(fields)}});
}

}  // namespace moldau::connectors::iceberg
