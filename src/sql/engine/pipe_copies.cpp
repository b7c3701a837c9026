#include "sql/engine/pipe_copies.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <filesystem>
#include <fstream>

#include "moldau/core/result.hpp"

namespace moldau::sql::duck {

bool is_pipe(const std::string& path) {
  std::error_code failed;
  return std::filesystem::is_other(path, failed);
}

std::string pipe_copies::name_copy(const std::string& path) {
  if (folder_.empty()) return "";
  return copies_[path] =
             fmt::format("{}/pipe-{}-{}", folder_, ++count_, std::filesystem::path(path).filename().string());
}

std::string pipe_copies::to_file(const std::string& path) {
  if (!is_pipe(path)) return path;
  if (const auto known = copies_.find(path); known != copies_.end()) return known->second;
  const std::string copy = name_copy(path);
  std::ifstream from(path, std::ios::binary);
  std::ofstream to(copy, std::ios::binary);
  std::string buffer(std::size_t{64} << 10U, '\0');
  while (from && to) {
    from.read(buffer.data(), std::ssize(buffer));
    to.write(buffer.data(), from.gcount());
  }
  to.close();
  if (!to) {
    throw error{errc::invalid_request,
                fmt::format("the pipe '{}' can't be copied; set TMPDIR to a writable folder with enough space", path)};
  }
  if (!from.eof()) throw error{errc::invalid_request, fmt::format("the pipe '{}' can't be read", path)};
  return copy;
}

bool pipe_copies::has_pipes() const {
  return std::ranges::any_of(copies_, [](const auto& one) { return is_pipe(one.first); });
}

void pipe_copies::restore_names(std::string& message) const {
  for (const auto& [path, copy] : copies_) {
    for (std::size_t at = message.find(copy); at != std::string::npos; at = message.find(copy, at + path.size()))
      message.replace(at, copy.size(), path);
  }
}

}  // namespace moldau::sql::duck
