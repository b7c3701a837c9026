#include "manifest_merge.hpp"

#include <algorithm>
#include <array>
#include <limits>
#include <map>
#include <set>
#include <span>
#include <tuple>

#include "avro_file.hpp"
#include "core/values/json.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr std::int64_t merge_factor = 10;
/// Bounds one commit's work in a table that has many small manifests already.
constexpr std::size_t merge_inputs_max = 100;
constexpr std::int64_t default_manifest_bytes = 8 << 20;
constexpr std::int64_t entry_existing = 0;
constexpr std::int64_t entry_added = 1;

struct merge_input {
  manifest_file description;
  avro_contents contents;
};

std::int64_t live_files(const manifest_file& of) {
  return of.added_files + of.existing_files;
}

int size_tier(const manifest_file& of) {
  int tier = 0;
  for (std::int64_t files = live_files(of); files >= merge_factor; files /= merge_factor) ++tier;
  return tier;
}

/// The oldest manifests of each tier that is full.
std::vector<std::vector<manifest_file>> choose_merges(const table_state& base, std::span<const manifest_file> all) {
  const connect::settings with({}, base.properties);
  const auto number = [&](std::string_view name, std::int64_t fallback) {
    return connect::detail::parse<std::int64_t>(with.text(name)).value_or(fallback);
  };
  if (connect::detail::equals_without_case(with.text("commit.manifest-merge.enabled"), "false") ||
      std::ssize(all) < number("commit.manifest.min-count-to-merge", 0)) {
    return {};
  }
  const std::int64_t target_bytes = number("commit.manifest.target-size-bytes", default_manifest_bytes);
  std::map<std::tuple<int, std::int64_t, std::int64_t>, std::vector<manifest_file>> tiers;
  for (auto one = all.rbegin(); one != all.rend(); ++one) {
    if (!one->location.ends_with(manifest_suffix) || one->deleted_files > 0 || one->key_metadata ||
        one->size_bytes > target_bytes / merge_factor) {
      continue;
    }
    tiers[{size_tier(*one), one->content, one->spec_id}].push_back(*one);
  }
  std::vector<std::vector<manifest_file>> out;
  for (auto& [tier, members] : tiers) {
    if (std::ssize(members) < merge_factor) continue;
    std::size_t count = 0;
    for (std::int64_t bytes = 0; count < std::min(members.size(), merge_inputs_max); ++count) {
      bytes += members[count].size_bytes;
      if (bytes > target_bytes) break;
    }
    members.resize(count);
    out.push_back(std::move(members));
  }
  return out;
}

/// Reads a bound in the specification's binary form.
scalar bound_value(type_kind kind, const std::string& bytes) {
  if (has_bytes(kind)) return {.bytes = bytes};
  if (kind == type_kind::decimal) {
    uint128 number = !bytes.empty() && static_cast<signed char>(bytes[0]) < 0 ? ~uint128{0} : 0;
    for (const char byte : bytes) number = number << 8U | static_cast<unsigned char>(byte);
    return {.integer = static_cast<int128>(number)};
  }
  std::array<char, sizeof(std::int64_t)> padded{};
  bytes.copy(padded.data(), padded.size());
  const char* from = padded.data();
  return take_scalar(from, kind);
}

void widen_summary(partition_summary& to, const partition_summary& by, type_kind kind) {
  to.contains_null = to.contains_null || by.contains_null;
  to.contains_nan =
      to.contains_nan && by.contains_nan ? std::optional(*to.contains_nan || *by.contains_nan) : std::nullopt;
  const auto precedes = [&](const std::string& a, const std::string& b) {
    return is_less(kind, bound_value(kind, a), bound_value(kind, b));
  };
  if (by.lower_bound && (!to.lower_bound || precedes(*by.lower_bound, *to.lower_bound)))
    to.lower_bound = by.lower_bound;
  if (by.upper_bound && (!to.upper_bound || precedes(*to.upper_bound, *by.upper_bound)))
    to.upper_bound = by.upper_bound;
}

result<std::optional<std::vector<partition_summary>>> merged_summaries(std::span<const merge_input> inputs) {
  const connect::settings header({}, inputs.back().contents.metadata);
  MOLDAU_TRY_ASSIGN(const value schema_text, values::parse_json(header.text("schema")));
  MOLDAU_TRY_ASSIGN(const value spec_fields, values::parse_json(header.text("partition-spec")));
  MOLDAU_TRY_ASSIGN(const table_schema columns, parse_schema(schema_text));
  MOLDAU_TRY_ASSIGN(const partition_spec spec, parse_spec(value::map({{"fields", spec_fields}}), columns.root));
  std::vector<partition_summary> out(spec.fields.size(), {.contains_nan = false});
  for (const merge_input& input : inputs) {
    const auto& own = input.description.partitions;
    if (!own || own->size() != out.size()) return std::nullopt;
    for (std::size_t i = 0; i < out.size(); ++i) widen_summary(out[i], (*own)[i], spec.fields[i].output.kind);
  }
  return out;
}

/// Writes out the numbers that an added entry inherits from its manifest: they decide which deletes reach its file.
/// Returns the entry's sequence number.
result<std::int64_t> append_existing_entry(std::string& to, std::string_view entry, const manifest_file& from) {
  MOLDAU_TRY_ASSIGN(const std::int64_t status, take_avro_long(entry));
  if (status != entry_existing && status != entry_added) return fatal("an entry is deleted");
  append_avro_long(to, entry_existing);
  std::array numbers = {from.added_snapshot_id, from.sequence_number, from.sequence_number};
  for (std::int64_t& number : numbers) {
    MOLDAU_TRY_ASSIGN(const std::int64_t is_present, take_avro_long(entry));
    if (is_present != 0) {
      MOLDAU_TRY_ASSIGN(number, take_avro_long(entry));
    }
    append_avro_long(to, 1);
    append_avro_long(to, number);
  }
  to += entry;
  return numbers[1];
}

/// All inputs have the same Avro schema, and the last one is the newest.
result<encoded_manifest> encode_merged(std::span<const merge_input> inputs) {
  manifest_file out{.spec_id = inputs[0].description.spec_id,
                    .content = inputs[0].description.content,
                    .min_sequence_number = std::numeric_limits<std::int64_t>::max()};
  std::string body;
  for (const auto& [description, contents] : inputs) {
    if (std::ssize(contents.records) != live_files(description)) {
      return fatal(description.location + " has another number of entries than the manifest list says");
    }
    out.existing_files += live_files(description);
    out.existing_rows += description.added_rows + description.existing_rows;
    for (const std::string& entry : contents.records) {
      MOLDAU_TRY_ASSIGN(const std::int64_t sequence_number, append_existing_entry(body, entry, description));
      out.min_sequence_number = std::min(out.min_sequence_number, sequence_number);
    }
  }
  MOLDAU_TRY_ASSIGN(out.partitions, merged_summaries(inputs));
  MOLDAU_TRY_ASSIGN(std::string bytes, write_avro_file(inputs.back().contents.metadata, out.existing_files, body));
  out.size_bytes = std::ssize(bytes);
  return encoded_manifest{std::move(bytes), std::move(out)};
}

std::unexpected<error> merge_failure(const std::string& why) {
  return fatal("The table's manifests can't be merged: " + why +
               ". The table property commit.manifest-merge.enabled=false turns merging off");
}

/// By Avro schema, which changes when a partition's source column is widened.
result<std::map<std::string, std::vector<merge_input>>> read_merge_inputs(file_store& files, const table_state& base,
                                                                          std::span<const manifest_file> chosen) {
  std::map<std::string, std::vector<merge_input>> out;
  for (const manifest_file& one : chosen) {
    const auto bytes = files.read(base.storage, one.location);
    // The parent may have been replaced and expired since it was loaded.
    if (!bytes && bytes.error().code == errc::not_found) return connect::retriable(bytes.error().message);
    if (!bytes) return std::unexpected(bytes.error());
    auto contents = split_avro_file(*bytes);
    if (!contents) return merge_failure(one.location + ": " + contents.error().message);
    std::vector<merge_input>& group = out[contents->metadata["avro.schema"]];
    group.push_back({one, *std::move(contents)});
  }
  return out;
}

}  // namespace

result<void> merge_manifests(file_store& files, const table_state& base, const staged_snapshot& staged,
                             std::vector<manifest_file>& inherited) {
  std::set<std::string> replaced;
  std::vector<manifest_file> merged;
  for (const std::vector<manifest_file>& chosen : choose_merges(base, inherited)) {
    MOLDAU_TRY_ASSIGN(const auto groups, read_merge_inputs(files, base, chosen));
    for (const auto& [avro_schema, inputs] : groups) {
      if (inputs.size() < 2) continue;
      auto out = encode_merged(inputs);
      if (!out) return merge_failure(out.error().message);
      out->description.location = staged.metadata_folder + unique_name() + std::string(manifest_suffix);
      out->description.added_snapshot_id = staged.id;
      out->description.sequence_number = base.last_sequence_number + 1;
      MOLDAU_TRY(files.write(base.storage, out->description.location, out->bytes));
      merged.push_back(std::move(out->description));
      for (const merge_input& one : inputs) replaced.insert(one.description.location);
    }
  }
  std::erase_if(inherited, [&](const manifest_file& one) { return replaced.contains(one.location); });
  inherited.insert(inherited.begin(), merged.begin(), merged.end());
  return {};
}

}  // namespace moldau::connectors::iceberg
