#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "core/base/metrics.hpp"
#include "core/rt/world.hpp"
#include "server/broker/reports/byte_rate.hpp"

namespace moldau::broker {

class shard;
struct answer;
struct request;

enum class user_measure : std::uint8_t { requests, produced_bytes, fetched_bytes, throttled_ms, producer_ids };
inline constexpr std::size_t user_measure_count = 5;

/// The counters of one user. Each core has its own part, so counting takes no lock.
class user_meter {
 public:
  user_meter(base::metrics& in, std::string name, unsigned cores) : in_(in), name_(std::move(name)), parts_(cores) {}

  [[nodiscard]] const std::string& name() const { return name_; }
  /// `here` is the calling core.
  void add(const rt::world& here, rt::time_point now, user_measure what, std::uint64_t amount);
  /// That core's recent rate.
  [[nodiscard]] std::int64_t per_minute(const rt::world& here, user_measure what) const;

 private:
  struct series {
    std::unique_ptr<base::counter> total;
    byte_rate recent{rt::time_point()};
  };

  base::metrics& in_;
  const std::string name_;
  /// By core, from its first request on.
  std::vector<std::unique_ptr<std::array<series, user_measure_count>>> parts_;
};

/// A node's meters by user. Their number is limited, because each is several series. Any core may call it.
class user_meters {
 public:
  /// The name under which the users beyond the limit are counted together.
  static constexpr std::string_view others = "(others)";

  /// `in` outlives it and all of its meters.
  user_meters(base::metrics& in, unsigned cores, std::size_t users_max);

  /// At the limit, a new user takes the place of one that has had no connection for an hour.
  [[nodiscard]] std::shared_ptr<user_meter> find(std::string_view user, rt::time_point now);
  [[nodiscard]] std::vector<std::shared_ptr<const user_meter>> all() const;

 private:
  struct entry {
    std::shared_ptr<user_meter> meter;
    rt::time_point last_used;
  };

  base::metrics& in_;
  const unsigned cores_;
  const std::size_t users_max_;
  const std::shared_ptr<user_meter> others_;
  mutable std::mutex guard_;
  std::map<std::string, entry, std::less<>> entries_;
  rt::time_point next_sweep_{};
};

/// The name in a principal such as "User:alice", fit for a label: cut to a limit, and percent-encoded unless it is
/// UTF-8.
[[nodiscard]] std::string user_label(std::string_view principal);

/// Adds to the meter of the request's user. Nodes' own requests and those before a login don't count.
void count_for_user(shard& at, request& what, user_measure measure, std::uint64_t amount);
/// Counts an answered request, with its bytes and the pause that a quota has given its connection.
void count_user_request(shard& at, request& what, const answer& done, rt::time_point now);

}  // namespace moldau::broker
