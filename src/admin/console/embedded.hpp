#pragma once

#include <string_view>
#include <vector>

namespace moldau::console {

struct embedded_page {
  std::string_view name;
  std::string_view content;
};

/// The files of the folder `pages`; embed.cmake writes the definition.
[[nodiscard]] std::vector<embedded_page> embedded_pages();

}  // namespace moldau::console
