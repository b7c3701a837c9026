#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>

#include "core/rt/world.hpp"
#include "server/metadata/image.hpp"

namespace moldau::broker {

/// The units are bytes, bytes, nanoseconds of a core, partitions and connections.
enum class quota_kind : std::uint8_t { produce, fetch, request, mutation, connection };
inline constexpr std::size_t quota_kind_count = 5;

/// Kafka's name of the quota.
[[nodiscard]] std::string_view quota_name(quota_kind kind);

/// The quota that applies to a request. All requests with the same kind, user and client id share it.
struct client_quota {
  quota_kind kind = quota_kind::produce;
  double per_second = 0;
  /// Absent if the quota covers all users, or all client ids, together. A quota on connections has the address here.
  std::optional<std::string_view> user;
  std::optional<std::string_view> client_id;
};

/// One image's quotas, arranged for lookup. Immutable, and shared by all cores.
class quota_table {
 public:
  explicit quota_table(const metadata::image& image);

  /// The most specific quota, in Kafka's order: those of this user, those of the default user, those without a user;
  /// and among each, this client id, the default client id, no client id. The result views the arguments.
  [[nodiscard]] std::optional<client_quota> find(quota_kind kind, std::string_view user,
                                                 std::string_view client_id) const;
  /// The quota on new connections, for an address in the form of `canonical_address`. The result views it.
  [[nodiscard]] std::optional<client_quota> find_for_address(std::string_view address) const;
  [[nodiscard]] bool limits_connections() const { return by_address_.by_default || !by_address_.named.empty(); }
  /// How many of the image's quotas can't be enforced: unknown kinds, and those of host names.
  [[nodiscard]] std::size_t unenforced() const { return unenforced_; }
  /// Whether it was made from the same quotas.
  [[nodiscard]] bool is_current(const metadata::image& image) const { return source_.same_as(image.client_quotas); }

 private:
  /// An entity names a value, names the default, or leaves the type out.
  template <typename Value>
  struct by_name {
    std::map<std::string, Value, std::less<>> named;
    Value by_default{};
    Value unnamed{};

    Value& place_of(const metadata::quota_entity& entity, std::string_view type);
  };
  using by_client = by_name<std::optional<double>>;

  /// Returns whether the quota is enforced.
  bool add(const metadata::quota_entity& entity, std::string_view key, double value);

  decltype(metadata::image::client_quotas) source_;
  std::array<by_name<by_client>, quota_kind_count> by_kind_;
  by_name<std::optional<double>> by_address_;
  std::size_t unenforced_ = 0;
};

/// Counts use against quotas: a token bucket for each. One for the node, because a client's connections are spread
/// over the cores. Thread safe; clients without a quota never get here.
class quota_usage {
 public:
  /// After a quiet time, a client may use `burst` of its quota at once, and `mutation_burst` of its quota on
  /// partitions. As in Kafka, pauses for request time and for connections last one `window` at most.
  explicit quota_usage(rt::duration burst, rt::duration mutation_burst = std::chrono::seconds(11),
                       rt::duration window = std::chrono::seconds(1))
      : burst_(burst), mutation_burst_(mutation_burst), window_(window) {}

  /// Adds `amount`, and returns how long the client has to pause to be within its quota again.
  rt::duration record(const client_quota& quota, std::uint64_t amount, rt::time_point now);
  /// Adds `amount` and returns zero, unless the quota is overdrawn already: then it only returns the pause.
  [[nodiscard]] rt::duration try_record(const client_quota& quota, std::uint64_t amount, rt::time_point now);

  [[nodiscard]] rt::duration burst() const { return burst_; }
  [[nodiscard]] std::size_t buckets() const;

 private:
  struct bucket {
    double used = 0;
    double per_second = 0;
    rt::time_point updated{};

    void drain(rt::time_point now);
  };
  using key = std::tuple<quota_kind, std::optional<std::string>, std::optional<std::string>>;
  static constexpr std::size_t first_sweep_size = 1024;

  /// Call it with the lock held.
  bucket& drained_bucket(const client_quota& quota, rt::time_point now);
  [[nodiscard]] rt::duration pause_of(const bucket& own, quota_kind kind) const;

  rt::duration burst_;
  rt::duration mutation_burst_;
  rt::duration window_;
  mutable std::mutex guard_;
  std::map<key, bucket, std::less<>> buckets_;
  std::size_t sweep_at_size_ = first_sweep_size;
};

}  // namespace moldau::broker
