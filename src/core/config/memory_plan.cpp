#include "core/config/memory_plan.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string>
#include <string_view>

#include "core/config/broker_config.hpp"

namespace moldau::config {
namespace {

constexpr std::int64_t mebibyte = std::int64_t{1} << 20U;

// Memory that isn't divided: the program, the metadata, stacks, and buffers of a fixed size.
constexpr std::int64_t node_overhead_bytes = 24 * mebibyte;
constexpr std::int64_t core_overhead_bytes = 2 * mebibyte;
constexpr std::int64_t directory_overhead_bytes = 4 * mebibyte;
constexpr std::int64_t divided_bytes_min = 16 * mebibyte;

constexpr std::int64_t default_budget_bytes = 256 * mebibyte;
constexpr std::int64_t default_budget_bytes_per_core = 16 * mebibyte;

// The parts come to 79 %, as responses take as much as requests, a cached batch may pin twice its size, and the
// cleaner's map takes half as much again while it grows; its rewriting of batches uses that room later. The rest is for
// partitions, groups and fragmentation.
constexpr std::int64_t request_divisor = 8;
constexpr std::int64_t tail_cache_divisor = 16;
constexpr std::int64_t replication_divisor = 12;
constexpr std::int64_t cleaner_divisor = 6;
constexpr std::int64_t tls_divisor = 12;

/// Older batches are served just as well from the page cache.
constexpr std::int64_t tail_cache_bytes_per_core_max = 16 * mebibyte;

// Tiered storage is set aside first. The default budget grows by enough for its default sizes.
constexpr std::int64_t tiering_default_budget_bytes = 256 * mebibyte;
constexpr std::int64_t tiering_cache_divisor = 4;
constexpr std::int64_t tiering_upload_divisor = 6;
constexpr std::int64_t upload_buffer_bytes = 8 * mebibyte;

/// Larger values are as good as unlimited, and would overflow a sum.
constexpr std::int64_t configured_bytes_max = std::int64_t{1} << 56U;

constexpr std::string_view budget_property = "moldau.memory.bytes";
constexpr std::string_view request_property = "queued.max.request.bytes";
constexpr std::string_view cleaner_property = "log.cleaner.dedupe.buffer.size";

bool is_configured(const broker_config& config, std::string_view property) {
  return config.origin_of(property).source != config_source::default_value;
}

/// 0 if the property leaves the size to the budget.
std::int64_t configured_bytes(const broker_config& config, std::string_view property) {
  return is_configured(config, property) ? std::clamp<std::int64_t>(config.int64(property), 0, configured_bytes_max)
                                         : 0;
}

std::int64_t configured_total_bytes(const broker_config& config) {
  return (2 * configured_bytes(config, request_property)) + configured_bytes(config, cleaner_property);
}

std::int64_t undivided_bytes(const broker_config& config, unsigned cores) {
  return node_overhead_bytes + (core_overhead_bytes * cores) +
         (directory_overhead_bytes * std::ssize(config.log_dirs())) + configured_total_bytes(config);
}

std::int64_t minimum_budget(const broker_config& config, unsigned cores) {
  return undivided_bytes(config, cores) + divided_bytes_min;
}

struct tiering_sizes {
  std::int64_t cache_bytes = 0;
  std::int64_t upload_bytes = 0;
};

tiering_sizes size_tiering(const broker_config& config, std::int64_t budget) {
  if (!config.has_tiering() || !config.is_broker()) return {};
  const auto size_of = [&](std::string_view property, std::int64_t wanted, std::int64_t divisor) {
    return std::min(wanted, is_configured(config, property) ? configured_bytes_max : budget / divisor);
  };
  constexpr std::string_view cache = "moldau.tiering.cache.bytes";
  constexpr std::string_view uploads = "remote.log.manager.copier.thread.pool.size";
  return {.cache_bytes = size_of(cache, config.int64(cache), tiering_cache_divisor),
          .upload_bytes = size_of(uploads, upload_buffer_bytes * config.int32(uploads), tiering_upload_divisor)};
}

std::int64_t default_budget(const broker_config& config, unsigned cores) {
  const std::int64_t usual = std::max(default_budget_bytes, default_budget_bytes_per_core * cores);
  const tiering_sizes wanted = size_tiering(config, configured_bytes_max);
  const std::int64_t tiering =
      wanted.cache_bytes == 0 ? 0 : std::max(tiering_default_budget_bytes, wanted.cache_bytes + wanted.upload_bytes);
  return std::max(usual + configured_total_bytes(config), minimum_budget(config, cores)) + tiering;
}

std::string explain_minimum(const broker_config& config, unsigned cores) {
  std::string out = fmt::format("{} for the node, {} for {} core(s) (moldau.cores), {} for {} log.dirs",
                                node_overhead_bytes + divided_bytes_min, core_overhead_bytes * cores, cores,
                                directory_overhead_bytes * std::ssize(config.log_dirs()), config.log_dirs().size());
  if (const std::int64_t bytes = configured_bytes(config, request_property); bytes > 0) {
    out += fmt::format(", {} for requests and responses ({})", 2 * bytes, request_property);
  }
  if (const std::int64_t bytes = configured_bytes(config, cleaner_property); bytes > 0) {
    out += fmt::format(", {} for {}", bytes, cleaner_property);
  }
  return out;
}

}  // namespace

result<std::int64_t> choose_memory_budget(const broker_config& config, unsigned cores,
                                          std::optional<std::int64_t> limit_bytes) {
  const std::int64_t budget = config.int64(budget_property);
  const std::int64_t minimum = minimum_budget(config, cores);
  // The page cache and the sockets' buffers count against the limit too.
  if (budget == 0) return limit_bytes ? std::max(*limit_bytes / 2, minimum) : default_budget(config, cores);
  if (budget < minimum) {
    return fail(errc::invalid_config, fmt::format("{}={} is too small. This node needs at least {} bytes: {}",
                                                  budget_property, budget, minimum, explain_minimum(config, cores)));
  }
  if (limit_bytes && budget > *limit_bytes) {
    return fail(errc::invalid_config,
                fmt::format("{}={} is more than the {} bytes that this node's container or service may use",
                            budget_property, budget, *limit_bytes));
  }
  return budget;
}

memory_plan plan_memory(const broker_config& config, unsigned cores) {
  const std::int64_t budget =
      config.int64(budget_property) > 0 ? config.int64(budget_property) : default_budget(config, cores);
  const tiering_sizes tiering = size_tiering(config, budget);
  // The cleaner's size may be raised at run time, beyond the budget.
  const std::int64_t divided =
      std::max(budget - undivided_bytes(config, cores) - tiering.cache_bytes - tiering.upload_bytes, divided_bytes_min);
  const auto size_of = [&](std::string_view property, std::int64_t default_bytes, std::int64_t divisor) {
    const std::int64_t configured = configured_bytes(config, property);
    return configured > 0 ? configured : std::min(default_bytes, divided / divisor);
  };
  return {.budget_bytes = budget,
          .request_bytes = size_of(request_property, config.queued_max_request_bytes(), request_divisor),
          .tail_cache_bytes = std::min(divided / tail_cache_divisor, tail_cache_bytes_per_core_max * cores),
          .replication_bytes = divided / replication_divisor,
          .cleaner_bytes =
              size_of(cleaner_property, std::max<std::int64_t>(config.int64(cleaner_property), 0), cleaner_divisor),
          .tls_bytes = divided / tls_divisor,
          .tiering_cache_bytes = tiering.cache_bytes,
          .tiering_upload_bytes = tiering.upload_bytes};
}

std::int32_t follower_fetch_bytes_max(const broker_config& config, unsigned cores, std::size_t brokers) {
  constexpr std::string_view property = "replica.fetch.response.max.bytes";
  if (is_configured(config, property)) return config.int32(property);
  // Each core has its own connections to each leader, and a node has at least two.
  const std::int64_t per_leader = std::max<std::int64_t>(std::int64_t{cores} * config.int32("num.replica.fetchers"), 2);
  const std::int64_t leaders = std::max<std::int64_t>(static_cast<std::int64_t>(brokers) - 1, 1);
  const std::int64_t share = plan_memory(config, cores).replication_bytes / per_leader / leaders;
  // One busy partition among idle connections must not be slowed down.
  const std::int64_t wanted = std::max<std::int64_t>(share, config.int32("replica.fetch.max.bytes"));
  return static_cast<std::int32_t>(std::min<std::int64_t>(wanted, config.int32(property)));
}

}  // namespace moldau::config
