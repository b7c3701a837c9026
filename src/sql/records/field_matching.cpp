#include "sql/records/field_matching.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace moldau::records {
namespace {

using grouped_name = std::pair<std::string_view, std::string_view>;
/// For each field of a version, the index of the known field that it continues.
using field_links = std::vector<std::optional<std::size_t>>;

grouped_name name_in_group(const placed_field& one) {
  return {one.group, one.field->name};
}

/// The last of two fields with one key wins.
template <typename Key>
auto index_fields(std::span<const placed_field> fields, const Key& key_of) {
  std::map<decltype(key_of(fields[0])), std::size_t> out;
  for (std::size_t i = 0; i < fields.size(); ++i) out[key_of(fields[i])] = i;
  return out;
}

std::int32_t field_number(const placed_field& one) {
  return one.field->number;
}

/// Whether a field has taken over the number of another. Generators that number the fields by their position do that.
bool has_shifted_numbers(std::span<const placed_field> older, std::span<const placed_field> newer) {
  const auto names = index_fields(older, name_in_group);
  const auto numbers = index_fields(older, field_number);
  return std::ranges::any_of(newer, [&](const placed_field& one) {
    const auto same = names.find(name_in_group(one));
    return same != names.end() && field_number(older[same->second]) != field_number(one) &&
           numbers.contains(field_number(one));
  });
}

field_links link_numbers(std::span<const placed_field> known, std::span<const placed_field> version) {
  const auto numbers = index_fields(known, field_number);
  field_links out(version.size());
  for (std::size_t i = 0; i < version.size(); ++i) {
    const auto same = numbers.find(field_number(version[i]));
    if (same == numbers.end()) continue;
    const schema::described_field& before = *known[same->second].field;
    if (before.type->label == version[i].field->type->label || before.name == version[i].field->name)
      out[i] = same->second;
  }
  return out;
}

field_links link_names(std::span<const placed_field> known, std::span<const placed_field> version, bool is_newer,
                       field_rule rule) {
  const auto known_names = index_fields(known, name_in_group);
  field_links out(version.size());
  std::vector<bool> is_taken(known.size());
  const auto link = [&](std::size_t from, std::size_t to) {
    // Avro lets two fields of a reader take the same field of a writer.
    if (out[from] || (is_taken[to] && !(is_newer && rule == field_rule::names))) return;
    out[from] = to;
    is_taken[to] = true;
  };
  for (std::size_t i = 0; i < version.size(); ++i) {
    if (const auto same = known_names.find(name_in_group(version[i])); same != known_names.end()) link(i, same->second);
  }
  // Only the newer side's aliases count.
  const std::span<const placed_field> newer = is_newer ? version : known;
  const auto older_names = is_newer ? known_names : index_fields(version, name_in_group);
  for (std::size_t i = 0; i < newer.size(); ++i) {
    for (const std::string& alias : newer[i].field->aliases) {
      const auto named = older_names.find({{}, alias});
      if (named != older_names.end()) link(is_newer ? i : named->second, is_newer ? named->second : i);
    }
  }
  return out;
}

class field_tracer {
 public:
  field_tracer(std::span<const placed_field> written, field_rule rule) : written_(written), rule_(rule) {
    for (const placed_field& one : written) {
      add_name(one, out_.fields.size(), true);
      out_.fields.push_back({.written = one});
    }
  }

  void follow(std::span<const std::vector<placed_field>> versions, bool is_newer) {
    // Each field as the last visited version declares it, and its index in the result.
    std::vector<placed_field> known(written_.begin(), written_.end());
    std::vector<std::size_t> indexes(known.size());
    for (std::size_t i = 0; i < indexes.size(); ++i) indexes[i] = i;
    for (const std::vector<placed_field>& version : versions) {
      const bool has_numbers = rule_ == field_rule::numbers &&
                               !(is_newer ? has_shifted_numbers(known, version) : has_shifted_numbers(version, known));
      const field_links links =
          has_numbers ? link_numbers(known, version) : link_names(known, version, is_newer, rule_);
      for (std::size_t i = 0; i < version.size(); ++i) {
        if (links[i]) {
          known[*links[i]] = version[i];
        } else {
          known.push_back(version[i]);
          indexes.push_back(out_.fields.size());
          out_.fields.emplace_back();
        }
        add_declaration(version[i], indexes[links[i].value_or(known.size() - 1)], is_newer);
      }
    }
  }

  traced_fields finish() && { return std::move(out_); }

 private:
  void add_declaration(const placed_field& one, std::size_t index, bool is_newer) {
    traced_field& to = out_.fields[index];
    (is_newer ? to.types.newer : to.types.older).push_back(one.field->type);
    add_name(one, index, is_newer);
    if (one.field->number != 0) {
      // A zero value belongs to a field that was added. A field that was removed is unknown in later records.
      if (is_newer) to.fallback = one;
    } else if (!to.written && one.field->when_absent && (is_newer || !to.fallback)) {
      to.fallback = one;
    }
  }

  void add_name(const placed_field& one, std::size_t index, bool replaces) {
    const auto [position, is_new] = positions_.try_emplace(name_in_group(one), out_.names.size());
    if (is_new) out_.names.push_back({one.group, one.field->name, index});
    if (replaces) out_.names[position->second].field = index;
  }

  std::span<const placed_field> written_;
  field_rule rule_;
  traced_fields out_;
  std::map<grouped_name, std::size_t> positions_;
};

}  // namespace

std::vector<placed_field> place_fields(const schema::described_type& record) {
  std::vector<placed_field> out;
  for (std::size_t i = 0; i < record.fields.size(); ++i) {
    const schema::described_field& field = record.fields[i];
    if (field.type->kind != schema::described_kind::oneof) {
      out.push_back({.field = &field, .shape = record.shape.field_type(i), .index = i});
      continue;
    }
    for (std::size_t k = 0; k < field.type->fields.size(); ++k)
      out.push_back({&field.type->fields[k], field.type->shape.field_type(k), i, field.name, k});
  }
  return out;
}

traced_fields trace_fields(std::span<const placed_field> written,
                           const in_other_versions<std::vector<placed_field>>& others, field_rule rule) {
  field_tracer tracer(written, rule);
  tracer.follow(others.newer, true);
  tracer.follow(others.older, false);
  return std::move(tracer).finish();
}

}  // namespace moldau::records
