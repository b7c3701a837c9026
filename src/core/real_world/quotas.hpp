#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

/// The user and group quotas of a file system. `statvfs` includes only project quotas.
namespace moldau::real_world {

/// An amount of bytes or of inodes.
struct capacity {
  std::uint64_t total = 0;
  std::uint64_t free = 0;

  friend bool operator==(const capacity&, const capacity&) = default;
};

/// A quota on bytes or on inodes. A limit of 0 is none.
struct quota_limits {
  std::uint64_t soft = 0;
  std::uint64_t hard = 0;
  std::uint64_t used = 0;

  /// The lower limit, since a soft one is enforced too after its grace period. Nothing if there is none.
  [[nodiscard]] std::optional<std::uint64_t> limit() const;
  /// The part of a file system's capacity that the owner may use. A `total` of 0 means that it has no fixed size.
  [[nodiscard]] capacity restrict(capacity of) const;
};

struct disk_quota {
  /// Such as "user 1000".
  std::string owner;
  quota_limits bytes;
  quota_limits inodes;
};

/// Whether a mount's options, separated by commas, enforce user or group quotas.
[[nodiscard]] bool enforces_owner_quotas(std::string_view mount_options);

/// The quotas that limit the files which this process creates in `directory`. Empty if the kernel doesn't tell them,
/// as with NFS. Blocks; thread safe.
[[nodiscard]] std::vector<disk_quota> read_quotas(const std::string& directory);

/// Such as "user 1000 has a disk quota of 64 MiB and 500 inodes". Empty without quotas.
[[nodiscard]] std::string describe_quotas(const std::vector<disk_quota>& quotas);

}  // namespace moldau::real_world
