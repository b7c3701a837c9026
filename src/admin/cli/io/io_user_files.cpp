#include "admin/cli/io/io_user_files.hpp"

#include <fmt/format.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstdio>
#include <cstdlib>
#include <filesystem>
#include <system_error>

namespace moldau::cli::io {
namespace {

std::unexpected<error> user_file_error(std::string_view action, const std::string& path, int number) {
  return fail(errc::io_error, fmt::format("can't {} {}: {}", action, path, std::generic_category().message(number)));
}

bool write_and_sync(int file, std::string_view content) {
  while (!content.empty()) {
    const ssize_t count = ::write(file, content.data(), content.size());
    if (count < 0 && errno != EINTR) return false;
    if (count > 0) content.remove_prefix(static_cast<std::size_t>(count));
  }
  return ::fsync(file) == 0;
}

}  // namespace

bool path_exists(const std::string& path) {
  return ::access(path.c_str(), F_OK) == 0;
}

std::string absolute_path(const std::string& path) {
  std::error_code failed;
  const std::filesystem::path out = std::filesystem::absolute(path, failed).lexically_normal();
  if (failed) return path;
  return out.has_filename() ? out : out.parent_path();
}

result<std::vector<std::string>> names_in_folder(const std::string& path) {
  std::vector<std::string> out;
  std::error_code failed;
  for (std::filesystem::directory_iterator at(path, failed), end; !failed && at != end; at.increment(failed)) {
    out.push_back(at->path().filename());
  }
  if (failed && failed.value() != ENOENT) return user_file_error("list", path, failed.value());
  std::ranges::sort(out);
  return out;
}

result<void> write_private_file(const std::string& path, std::string_view content) {
  std::error_code failed;
  std::filesystem::create_directories(std::filesystem::path(absolute_path(path)).parent_path(), failed);
  if (failed) return user_file_error("create the folder of", path, failed.value());
  std::string temporary = path + ".XXXXXX";
  const int file = ::mkstemp(temporary.data());
  if (file < 0) return user_file_error("write", path, errno);
  const bool is_written = write_and_sync(file, content) && std::rename(temporary.c_str(), path.c_str()) == 0;
  const int number = errno;
  ::close(file);
  if (is_written) return {};
  ::unlink(temporary.c_str());
  return user_file_error("write", path, number);
}

result<void> make_readable_by_all(const std::string& path) {
  if (::chmod(path.c_str(), 0644) != 0) return user_file_error("set the permissions of", path, errno);
  return {};
}

result<void> remove_file(const std::string& path) {
  if (::unlink(path.c_str()) != 0 && errno != ENOENT) return user_file_error("remove", path, errno);
  return {};
}

}  // namespace moldau::cli::io
