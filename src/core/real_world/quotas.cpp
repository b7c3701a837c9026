#include "core/real_world/quotas.hpp"

#include <fcntl.h>
#include <fmt/format.h>
#include <sys/quota.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#include <algorithm>
#include <map>
#include <mutex>
#include <ranges>
#include <utility>

#include "core/real_world/mounts.hpp"
#include "core/real_world/unique_fd.hpp"

namespace moldau::real_world {
namespace {

/// The kernel counts limits in these, and usage in bytes.
constexpr std::uint64_t quota_block_bytes = 1024;

/// The source of the mount that `directory` is on, if it enforces quotas. Other mounts aren't asked, because a
/// service's system call filter may end the process for `quotactl`. Each device is looked up once.
std::optional<std::string> find_quota_source(const std::string& directory, dev_t device) {
  static constinit std::mutex mutex;
  static auto* const known = new std::map<dev_t, std::optional<std::string>>;
  {
    const std::lock_guard held(mutex);
    if (const auto found = known->find(device); found != known->end()) return found->second;
  }
  const auto mount = read_mount(directory);
  if (!mount) return std::nullopt;
  const std::lock_guard held(mutex);
  return (*known)[device] = enforces_owner_quotas(mount->options) ? std::optional(mount->source) : std::nullopt;
}

std::optional<dqblk> query_quota(const std::string& directory, const std::string& source, unsigned type, unsigned id) {
  // quotactl_fd (Linux 5.14) also works where the device has no file, as in a container.
  constexpr long quotactl_fd_number = 443;
  const unsigned command = QCMD(static_cast<unsigned>(Q_GETQUOTA), type);
  dqblk found{};
  if (::syscall(SYS_quotactl, command, source.c_str(), id, &found) == 0) return found;
  const unique_fd opened(::open(directory.c_str(), O_PATH | O_CLOEXEC));
  if (opened && ::syscall(quotactl_fd_number, opened.get(), command, id, &found) == 0) return found;
  return std::nullopt;
}

}  // namespace

std::optional<std::uint64_t> quota_limits::limit() const {
  if (soft == 0 && hard == 0) return std::nullopt;
  return soft == 0 || hard == 0 ? std::max(soft, hard) : std::min(soft, hard);
}

capacity quota_limits::restrict(capacity of) const {
  const auto most = limit();
  if (!most) return of;
  const capacity allowed{.total = *most, .free = *most - std::min(*most, used)};
  if (of.total == 0) return allowed;
  return {.total = std::min(of.total, allowed.total), .free = std::min(of.free, allowed.free)};
}

bool enforces_owner_quotas(std::string_view mount_options) {
  for (const auto part : std::views::split(mount_options, ',')) {
    const std::string_view option(part.begin(), part.end());
    if (option == "quota" || option == "usrquota" || option == "grpquota") return true;
    if (option.starts_with("usrjquota=") || option.starts_with("grpjquota=")) return true;
  }
  return false;
}

std::vector<disk_quota> read_quotas(const std::string& directory) {
  struct stat about{};
  if (::stat(directory.c_str(), &about) != 0) return {};
  const auto source = find_quota_source(directory, about.st_dev);
  if (!source) return {};
  const gid_t group = (about.st_mode & S_ISGID) != 0 ? about.st_gid : ::getegid();
  std::vector<disk_quota> out;
  for (const auto& [type, id] : {std::pair<unsigned, unsigned>(USRQUOTA, ::geteuid()), {GRPQUOTA, group}}) {
    // The limits of id 0 aren't enforced: XFS keeps its defaults there.
    const auto found = id == 0 ? std::nullopt : query_quota(directory, *source, type, id);
    if (!found) continue;
    disk_quota one{
        .owner = fmt::format("{} {}", type == USRQUOTA ? "user" : "group", id),
        .bytes = {.soft = found->dqb_bsoftlimit * quota_block_bytes,
                  .hard = found->dqb_bhardlimit * quota_block_bytes,
                  .used = found->dqb_curspace},
        .inodes = {.soft = found->dqb_isoftlimit, .hard = found->dqb_ihardlimit, .used = found->dqb_curinodes}};
    if (one.bytes.limit() || one.inodes.limit()) out.push_back(std::move(one));
  }
  return out;
}

std::string describe_quotas(const std::vector<disk_quota>& quotas) {
  std::string out;
  for (const disk_quota& one : quotas) {
    out += fmt::format("{}{} has a disk quota of ", out.empty() ? "" : ", and ", one.owner);
    if (const auto bytes = one.bytes.limit()) out += fmt::format("{} MiB", *bytes >> 20U);
    if (const auto inodes = one.inodes.limit())
      out += fmt::format("{}{} inodes", one.bytes.limit() ? " and " : "", *inodes);
  }
  return out;
}

}  // namespace moldau::real_world
