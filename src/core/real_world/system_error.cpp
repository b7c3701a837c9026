#include "core/real_world/system_error.hpp"

#include <fmt/format.h>
#include <sys/resource.h>

#include <cerrno>
#include <string>
#include <system_error>

#include "core/real_world/mounts.hpp"
#include "core/real_world/quotas.hpp"
#include "core/rt/file.hpp"

namespace moldau::real_world {
namespace {

std::string sentence(std::string_view doing, std::string_view what, int number) {
  return fmt::format("cannot {} {}: {}", doing, what, std::generic_category().message(number));
}

errc code_of(int number) {
  switch (number) {
    case ENOSPC:
    case EDQUOT:
      return errc::disk_full;
    case ENOENT:
      return errc::not_found;
    case EEXIST:
      return errc::already_exists;
    default:
      return errc::io_error;
  }
}

std::string name_process_limit(int resource, std::string_view format) {
  rlimit limit{};
  if (::getrlimit(resource, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) return {};
  return fmt::format(fmt::runtime(format), limit.rlim_cur);
}

/// Names the exhausted resource or its limit, where the system's words don't.
std::string name_shortage(std::string_view path, int number) {
  if (number == EMFILE) return name_process_limit(RLIMIT_NOFILE, " (ulimit -n is {})");
  if (number == ENFILE) return " (the limit is the sysctl fs.file-max)";
  if (number == EFBIG) return name_process_limit(RLIMIT_FSIZE, " (ulimit -f allows {} bytes)");
  if (number == EDQUOT) {
    const std::string quotas = describe_quotas(read_quotas(rt::parent_path(path)));
    return quotas.empty() ? quotas : fmt::format(" ({})", quotas);
  }
  if (number != ENOSPC) return {};
  const auto inodes = read_inode_count(rt::parent_path(path));
  return inodes && inodes->free == 0 ? " (its file system has no inodes left)" : "";
}

}  // namespace

std::unexpected<error> file_error(std::string_view doing, std::string_view path, int number) {
  return fail(code_of(number), sentence(doing, path, number).append(name_shortage(path, number)));
}

std::unexpected<error> socket_error(std::string_view doing, std::string_view peer, int number) {
  return fail(errc::network_exception, sentence(doing, peer, number));
}

}  // namespace moldau::real_world
