#include "sql/query/table_versions.hpp"

#include <algorithm>
#include <map>
#include <ranges>
#include <set>
#include <utility>

#include "sql/query/inference.hpp"

namespace moldau::sql {
namespace {

using table_version = table_versions::version;
using field_names = std::set<std::string>;
/// For each field, those that are the same column, or may be.
using name_links = std::map<std::string, field_names>;

/// Rows with more different lists of fields are documents rather than a table's.
constexpr std::size_t table_versions_max = 100;

bool has_field(const table_version& version, const std::string& field) {
  return std::ranges::find(version.fields, field) != version.fields.end();
}

/// The fields that `other` lacks, by the next field that both have. That name is empty for those at the end.
std::map<std::string, std::vector<std::string>> find_gaps(const table_version& version, const table_version& other,
                                                          bool keeps_positions) {
  const field_names shared(other.fields.begin(), other.fields.end());
  std::map<std::string, std::vector<std::string>> out;
  std::string next;
  for (const std::string& field : std::views::reverse(version.fields)) {
    if (!shared.contains(field)) {
      out[next].insert(out[next].begin(), field);
    } else if (keeps_positions) {
      next = field;
    }
  }
  return out;
}

/// The field and all that its links lead to.
field_names follow_links(const name_links& links, const std::string& field) {
  field_names out = {field};
  for (std::vector<std::string> open = {field}; !open.empty();) {
    const auto linked = links.find(open.back());
    open.pop_back();
    if (linked == links.end()) continue;
    for (const std::string& other : linked->second) {
      if (out.insert(other).second) open.push_back(other);
    }
  }
  return out;
}

class history_finder {
 public:
  history_finder(std::span<const table_version> versions, std::span<const column> columns, bool keeps_positions) {
    // A version comes twice if a column is added and dropped again.
    std::map<table_versions::moment, const table_version*> timeline;
    for (const table_version& one : versions) timeline[one.first] = timeline[one.last] = &one;
    for (const auto& [moment, one] : timeline) {
      if (versions_.empty() || versions_.back().fields != one->fields) versions_.push_back(*one);
      versions_.back().written_ms = std::max(versions_.back().written_ms, one->written_ms);
    }
    for (const column& one : columns) columns_[one.field] = &one;
    for (std::size_t i = 1; i < versions_.size(); ++i) link(versions_[i - 1], versions_[i], keeps_positions);
  }

  [[nodiscard]] column_history find(const std::string& field) const {
    field_names same = follow_links(certain_, field);
    // A name has been used again.
    if (share_a_version(same)) same = {field};
    column_history out;
    for (const std::string& other : follow_links(possible_, field)) {
      if (other == field) continue;
      if (same.contains(other)) {
        out.other_fields.push_back(other);
      } else if (possible_.at(field).contains(other) || !share_a_version({field, other})) {
        out.possible_names.push_back(columns_.at(other)->name);
      }
    }
    const auto has_column = [&](const table_version& version) { return count_fields_in(version, same) > 0; };
    out.was_dropped = !std::all_of(std::ranges::find_if(versions_, has_column), versions_.end(), has_column);
    if (!out.was_dropped || !has_column(versions_.back())) return out;
    for (const table_version& one : versions_) {
      if (!has_column(one)) out.reused_after_ms = std::max(out.reused_after_ms.value_or(0), one.written_ms);
    }
    return out;
  }

 private:
  static std::ptrdiff_t count_fields_in(const table_version& version, const field_names& fields) {
    return std::ranges::count_if(fields, [&](const std::string& field) { return has_field(version, field); });
  }

  [[nodiscard]] bool share_a_version(const field_names& fields) const {
    return std::ranges::any_of(versions_, [&](const table_version& one) { return count_fields_in(one, fields) > 1; });
  }

  void link(const table_version& before, const table_version& after, bool keeps_positions) {
    auto gone = find_gaps(before, after, keeps_positions);
    for (const auto& [next, added] : find_gaps(after, before, keeps_positions)) {
      const std::vector<std::string>& removed = gone[next];
      const bool is_certain = !next.empty() && removed.size() == added.size();
      for (std::size_t i = 0; i < removed.size(); ++i) {
        for (std::size_t k = 0; k < added.size(); ++k) {
          // Dropped columns let the others move only towards the front.
          if (is_certain ? k == i : k <= i || !keeps_positions) link_fields(removed[i], added[k], is_certain);
        }
      }
    }
  }

  void link_fields(const std::string& removed, const std::string& added, bool is_certain) {
    if (!columns_.contains(removed) || !columns_.contains(added)) return;
    const column& before = *columns_.at(removed);
    const column& after = *columns_.at(added);
    const bool are_unlike = before.kind != type_kind::json && after.kind != type_kind::json &&
                            common_kind(before.kind, after.kind) == type_kind::json;
    if (are_unlike && !is_certain) return;
    const auto add = [&](name_links& to) {
      to[removed].insert(added);
      to[added].insert(removed);
    };
    add(possible_);
    if (is_certain && type_text(before) == type_text(after)) add(certain_);
  }

  std::vector<table_version> versions_;
  std::map<std::string, const column*> columns_;
  name_links certain_;
  /// It includes the certain ones.
  name_links possible_;
};

/// Whether rows with and without a column have been written during the same time.
template <typename Predicate>
bool comes_and_goes(std::span<const table_version> versions, const Predicate& has_column) {
  std::vector<const table_version*> with;
  std::vector<const table_version*> without;
  for (const table_version& one : versions) (has_column(one) ? with : without).push_back(&one);
  return std::ranges::any_of(with, [&](const table_version* one) {
    return std::ranges::any_of(
        without, [&](const table_version* other) { return one->first < other->last && other->first < one->last; });
  });
}

/// Removes the fields that come and go. They are null in some rows, and tell nothing about migrations.
std::vector<table_version> without_sparse_fields(std::span<const table_version> versions) {
  std::map<std::string, bool> is_sparse;
  std::vector<table_version> out(versions.begin(), versions.end());
  for (table_version& one : out) {
    std::erase_if(one.fields, [&](const std::string& field) {
      const auto [known, is_new] = is_sparse.try_emplace(field);
      const auto has_it = [&](const table_version& other) { return has_field(other, field); };
      if (is_new) known->second = comes_and_goes(versions, has_it);
      return known->second;
    });
  }
  return out;
}

void find_presence(std::span<const table_version> versions, column& of) {
  const auto has_column = [&](const table_version& one) {
    return has_field(one, of.field) || std::ranges::any_of(of.history.other_fields, [&](const std::string& other) {
             return has_field(one, other);
           });
  };
  of.history.is_partial = !std::ranges::all_of(versions, has_column);
  if (comes_and_goes(versions, has_column)) return;
  const bool is_present = has_column(*std::ranges::max_element(versions, {}, &table_version::last));
  of.history.presence = is_present ? column_presence::present : column_presence::lost;
}

}  // namespace

void table_versions::add(const connect::value& source, const connect::value& row, std::int64_t timestamp_ms) {
  const std::string_view connector = source["connector"].text();
  if (connector == "mongodb" || versions_.size() > table_versions_max) return;
  if (!table_) table_ = source["table"].text();
  keeps_positions_ = keeps_positions_ && connector == "postgresql" && *table_ == source["table"].text();
  // A connector that catches up writes the events of several versions in one millisecond.
  const auto read_number = [&](std::string_view name, std::int64_t fallback) {
    return source[name].kind() == connect::value_kind::int64 ? source[name].integer() : fallback;
  };
  const moment now{read_number("ts_ms", timestamp_ms), read_number("lsn", 0), row_count_++};
  const bool is_map = row.kind() == connect::value_kind::map;
  may_omit_nulls_ = may_omit_nulls_ && is_map;
  for (std::size_t i = 0; may_omit_nulls_ && i < row.map_size(); ++i) may_omit_nulls_ = !row.map_value(i).is_null();
  const auto fields = std::views::iota(std::size_t{0}, is_map ? row.map_size() : row.items().size()) |
                      std::views::transform([&](std::size_t i) -> std::string_view {
                        return is_map ? row.map_key(i).text() : row.type().field_name(i);
                      });
  auto known =
      std::ranges::find_if(versions_, [&](const version& one) { return std::ranges::equal(one.fields, fields); });
  if (known == versions_.end()) {
    known = versions_.insert(known, {.fields = {}, .first = now, .last = now});
    for (const std::string_view field : fields) known->fields.emplace_back(field);
  }
  known->first = std::min(known->first, now);
  known->last = std::max(known->last, now);
  known->written_ms = std::max(known->written_ms, timestamp_ms);
}

void table_versions::find_histories(std::span<column> columns) const {
  if (versions_.empty() || versions_.size() > table_versions_max) return;
  const history_finder finder(may_omit_nulls_ ? without_sparse_fields(versions_) : versions_, columns,
                              keeps_positions_);
  // A transform may have taken MongoDB's documents out of their events.
  const bool has_documents = has_field(versions_.front(), "_id");
  for (column& one : columns) {
    if (versions_.size() > 1) one.history = finder.find(one.field);
    if (!has_documents) find_presence(versions_, one);
  }
}

}  // namespace moldau::sql
