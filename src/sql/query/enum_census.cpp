#include "sql/query/enum_census.hpp"

#include <algorithm>
#include <ranges>
#include <utility>
#include <vector>

#include "core/values/json.hpp"
#include "sql/query/enum_lists.hpp"

namespace moldau::sql {
namespace {

/// The list doesn't escape its commas, so only a value such as `whole` shows that some parts are one label.
std::string read_allowed_labels(std::string_view list, std::string_view whole = {}) {
  std::vector<std::string> labels;
  for (const auto part : std::views::split(list, ',')) {
    const std::string_view rest(part.begin(), list.end());
    if (!whole.empty() && rest.starts_with(whole) && (rest == whole || rest[whole.size()] == ','))
      labels.emplace_back(std::exchange(whole, {}));
    if (std::string label(part.begin(), part.end()); !std::ranges::contains(labels, label))
      labels.push_back(std::move(label));
  }
  return write_enum_type(labels);
}

}  // namespace

void enum_census::note_headers(std::span<const header_view> headers) {
  const auto find_text = [&](std::string_view key) {
    const auto found = std::ranges::find(headers, key, &header_view::key);
    return found != headers.end() ? as_text(found->value.value_or(bytes_view())) : std::string_view();
  };
  has_postgres_header_ = find_text("__debezium.context.connectorName").contains("postgresql");
  const std::string_view types = find_text("moldau.types");
  if (types == type_header_) return;
  type_header_ = types;
  const connect::value described = values::parse_json(types).value_or(connect::value());
  header_enums_ = described["enums"];
}

void enum_census::add(const connect::value& row, bool is_from_postgres) {
  const bool has_ranked_enums = is_from_postgres || has_postgres_header_;
  for (std::size_t i = 0; i < row.items().size(); ++i) {
    connect::schema field = row.type().field_type(i);
    if (field && field.type() == connect::schema_type::array) field = field.items();
    if (!field) continue;
    const bool is_captured = has_ranked_enums && field.name() == "io.debezium.data.Enum";
    add_field(row.type().field_name(i), row.items()[i],
              is_captured ? field.parameter("allowed").value_or("") : enum_type_of(field), is_captured);
  }
  for (std::size_t i = 0; has_ranked_enums && i < header_enums_.map_size(); ++i) {
    const std::string_view name = header_enums_.map_key(i).text();
    add_field(name, row[name], header_enums_.map_value(i).text(), true);
  }
}

void enum_census::add_field(std::string_view name, const connect::value& content, std::string_view described,
                            bool is_captured) {
  if (described.empty()) return;
  seen_enum& seen = enums_[std::string(name)];
  if (described != seen.last_described) {
    seen.last_described = described;
    seen.type = merge_enum_types(is_captured ? read_allowed_labels(described) : std::string(described), seen.type);
  }
  const auto add_label = [&](std::string_view label) {
    if (is_captured && label.contains(',') && !fits_enum(seen.type, label))
      seen.type = merge_enum_types(seen.type, read_allowed_labels(described, label));
    seen.is_complete = seen.is_complete && fits_enum(seen.type, label);
  };
  add_label(content.text());
  for (const connect::value& item : content.items()) add_label(item.text());
}

void enum_census::describe(column& field) const {
  const auto found = enums_.find(field.field);
  if (found != enums_.end() && found->second.is_complete) set_enum_type(item_or_self(field), found->second.type);
}

}  // namespace moldau::sql
