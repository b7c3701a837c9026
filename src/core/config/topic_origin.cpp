#include "core/config/topic_origin.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <charconv>
#include <cstddef>
#include <ranges>

namespace moldau::config {

void topic_origin::add_ancestor(topic_id id) {
  constexpr std::size_t ancestors_max = 32;
  if (id.is_zero() || std::ranges::count(ancestors, id) > 0) return;
  ancestors.push_back(id);
  if (ancestors.size() > ancestors_max) ancestors.erase(ancestors.begin() + 1);
}

std::string topic_origin::to_text() const {
  std::string out = fmt::format("copied_ms={}{}", copied_ms, is_unfinished ? ",unfinished=true" : "");
  for (const topic_id& id : ancestors) out += ",topic=" + id.to_string();
  return out;
}

std::optional<topic_origin> topic_origin::parse(std::string_view text) {
  if (text.empty()) return std::nullopt;
  topic_origin out;
  for (const auto part : std::views::split(text, ',')) {
    const std::string_view field(part.begin(), part.end());
    const std::size_t equals = field.find('=');
    if (equals == std::string_view::npos) return std::nullopt;
    const std::string_view key = field.substr(0, equals);
    const std::string_view given = field.substr(equals + 1);
    if (key == "copied_ms") {
      const auto [end, code] = std::from_chars(given.data(), given.data() + given.size(), out.copied_ms);
      if (code != std::errc() || end != given.data() + given.size()) return std::nullopt;
    } else if (key == "topic") {
      const auto id = uuid::parse(given);
      if (!id) return std::nullopt;
      out.add_ancestor(*id);
    } else if (key == "unfinished") {
      out.is_unfinished = given == "true";
    }
  }
  return out;
}

}  // namespace moldau::config
