#include "server/metadata/stored_features.hpp"

#include <fmt/format.h>
#include <fmt/ranges.h>

#include <vector>

#include "core/wire/metadata/feature_level_record.hpp"
#include "core/wire/reader.hpp"
#include "server/metadata/format.hpp"
#include "server/metadata/records.hpp"

namespace moldau::metadata {

void stored_features::observe(bytes_view record) {
  using wire::metadata::feature_level_record;
  const auto head = take_record_head(record);
  if (!head || head->type != static_cast<std::uint32_t>(feature_level_record::type_id)) return;
  wire::reader from(record);
  // The metadata loader reports malformed records.
  if (const auto level = feature_level_record::decode(from, head->version)) {
    levels_[std::string(level->name)] = level->feature_level;
  }
}

result<void> stored_features::check_supported() const {
  std::vector<std::string> unsupported;
  bool is_newer = false;
  for (const auto& [name, level] : levels_) {
    const auto known = supported_features().find(name);
    if (known == supported_features().end()) {
      if (level == 0) continue;
      unsupported.push_back(fmt::format("{} {} (moldau doesn't know this feature)", name, level));
      is_newer = true;
    } else if (const auto& range = known->second; level < range.min || level > range.max) {
      unsupported.push_back(fmt::format("{} {} (moldau supports {} to {})", name, level, range.min, range.max));
      is_newer = is_newer || level > range.max;
    }
  }
  if (unsupported.empty()) return {};
  return fail(
      errc::unsupported_version,
      fmt::format("the cluster has {}. {}", fmt::join(unsupported, " and "),
                  is_newer ? "A newer Kafka or moldau wrote this directory: keep running that version, and copy "
                             "its topics to a new cluster with 'moldau mirror'"
                           : "Raise that level with Apache Kafka's kafka-features first"));
}

}  // namespace moldau::metadata
