#include "sql/query/into_columns.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <map>
#include <set>
#include <utility>

#include "sql/query/names.hpp"

namespace moldau::sql {
namespace {

using place = into_columns::place;

class into_column_chooser {
 public:
  explicit into_column_chooser(std::span<const column_origin> columns) : columns_(columns) {}

  result<into_columns> choose(const std::function<bool(const std::string&)>& is_target) && {
    MOLDAU_TRY(sort_columns());
    const place key = find("_key");
    const place value = find("_value");
    if (!value && fields_.empty())
      return fail(errc::invalid_request,
                  "the result has no column for the records' values; NULL AS _value writes tombstones");
    const place whole = value && is_whole(columns_[*value]) ? find_record("_value") : std::nullopt;
    if (value && !whole && !fields_.empty()) MOLDAU_TRY(check_values_are_redundant());
    const bool is_own_key = key && columns_[*key].column == "_key" && is_target(columns_[*key].table);

    out_.key = take_part("_key", whole || is_own_key);
    out_.value = take_part("_value", whole.has_value());
    out_.headers = take_part("_headers", whole.has_value());
    out_.timestamp = take_part("_timestamp", whole.has_value());
    if (is_own_key) out_.partition = out_.key.stored;
    if (!key && whole && is_target(columns_[*whole].table)) out_.partition = out_.value.stored;
    if (whole) return std::move(out_);
    unique_names names;
    for (const std::size_t index : fields_) out_.fields.emplace_back(names.add(columns_[index].name), *take(index));
    if (value && !fields_.empty()) out_.presence = take(find("_offset") ? find("_offset") : find_record("_value"));
    return std::move(out_);
  }

 private:
  /// A column that the query names wins over those of stars, and otherwise the first table's does.
  result<void> sort_columns() {
    std::set<std::string> named;
    std::set<std::pair<std::string, std::string>> starred;
    for (std::size_t i = 0; i < columns_.size(); ++i) {
      const column_origin& one = columns_[i];
      const std::string name = fold_case(one.name);
      if (one.column == record_column_name && name.starts_with("moldau_record_")) {
        records_.emplace(one.source, i);
      } else if (name == "_key" || name == "_value" || name == "_headers" || name == "_timestamp") {
        const bool is_starred = one.has_star && one.column == name && starred.emplace(one.source, name).second;
        if (!is_starred && !named.insert(name).second) {
          return fail(
              errc::invalid_request,
              fmt::format("the result has several columns {0}; rename the others, or write * EXCLUDE ({0})", name));
        }
        if (!parts_.emplace(name, i).second && !is_starred) parts_[name] = i;
        if (name == "_value") are_values_redundant_ = are_values_redundant_ && is_starred && one.has_fields;
      } else if (name == "_partition" || name == "_offset") {
        parts_.emplace(name, i);
      } else if (!name.starts_with("moldau_record_")) {
        fields_.push_back(i);
      }
    }
    return {};
  }

  [[nodiscard]] place find(const std::string& name) const {
    const auto found = parts_.find(name);
    return found == parts_.end() ? place() : found->second;
  }

  /// The stored record of a part that the result passes on unchanged.
  [[nodiscard]] place find_record(const std::string& name) const {
    const place part = find(name);
    const auto found = part && columns_[*part].column == name ? records_.find(columns_[*part].source) : records_.end();
    return found == records_.end() ? place() : found->second;
  }

  /// Whether the result has a record's value with all of its fields, and no other fields. `SELECT _key, _value` writes
  /// the value as that column shows it.
  [[nodiscard]] bool is_whole(const column_origin& value) const {
    const auto is_unchanged = [&](place index) {
      return index && columns_[*index].source == value.source && columns_[*index].name == columns_[*index].column;
    };
    if (value.column != "_value" || !std::ranges::all_of(fields_, is_unchanged)) return false;
    return value.has_fields ? value.has_all_fields : value.has_star || is_unchanged(find("_offset"));
  }

  [[nodiscard]] result<void> check_values_are_redundant() const {
    const column_origin& value = columns_[find("_value").value()];
    if (are_values_redundant_ && !is_whole(value) && (find("_offset") || find_record("_value"))) return {};
    return fail(
        errc::invalid_request,
        fmt::format("the result has both _value and fields such as {}; select only one of them, for example with "
                    "* EXCLUDE (_value)",
                    quote_name(columns_[fields_.front()].name)));
  }

  place take(place index) {
    if (!index) return std::nullopt;
    const auto [entry, is_new] = taken_.emplace(*index, out_.chosen.size());
    if (is_new) out_.chosen.push_back(*index);
    return entry->second;
  }

  into_columns::part take_part(const std::string& name, bool prefers_stored) {
    if (const place record = prefers_stored ? find_record(name) : std::nullopt) return {.stored = take(record)};
    return {.column = take(find(name))};
  }

  std::span<const column_origin> columns_;
  std::map<std::string, std::size_t> parts_;
  /// By their sources.
  std::map<std::string, std::size_t> records_;
  std::vector<std::size_t> fields_;
  bool are_values_redundant_ = true;
  std::map<std::size_t, std::size_t> taken_;
  into_columns out_;
};

}  // namespace

result<into_columns> choose_into_columns(std::span<const column_origin> columns,
                                         const std::function<bool(const std::string&)>& is_target) {
  return into_column_chooser(columns).choose(is_target);
}

}  // namespace moldau::sql
