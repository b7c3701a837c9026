#include "backup/workers.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <utility>

namespace moldau::backup {

std::string join_some(const std::vector<std::string>& items, std::string_view separator) {
  constexpr std::size_t shown_max = 50;
  const std::size_t shown = std::min(items.size(), shown_max);
  std::string out;
  for (std::size_t i = 0; i < shown; ++i) out += fmt::format("{}{}", i == 0 ? "" : separator, items[i]);
  return shown == items.size() ? out : fmt::format("{} and {} more", out, items.size() - shown);
}

std::string name_of(const topic_partition& of) {
  return fmt::format("{}-{}", of.topic, of.partition.value());
}

result<client::outcomes<topic_partition, client::listed_offset>> list_offsets(const surroundings& with,
                                                                              const std::vector<topic_partition>& of,
                                                                              client::offset_spec which,
                                                                              client::isolation level) {
  std::map<topic_partition, client::offset_spec> asked;
  for (const topic_partition& one : of) asked.emplace(one, which);
  return with.wait_for_all(with.admin.list_offsets(std::move(asked), level));
}

}  // namespace moldau::backup
