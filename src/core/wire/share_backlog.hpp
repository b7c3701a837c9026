#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "core/wire/reader.hpp"
#include "core/wire/writer.hpp"
#include "moldau/core/bytes.hpp"
#include "moldau/core/ids.hpp"

namespace moldau::wire {

/// A tagged field that Kafka ignores. In a response's partition it holds a `share_backlog`.
///
/// On a ReadShareGroupStateSummary request, it addresses the broker as the partitions' leader, not as their share
/// coordinator; its one byte tells whether to list the held jobs. On a DescribeShareGroupOffsets request, it is empty
/// and asks for them.
inline constexpr std::uint32_t share_backlog_tag = 10'000;

/// Neighbouring jobs that are unfinished, but can't be delivered now.
struct held_jobs {
  enum class reason : std::int8_t { locked = 0, delayed = 1, awaiting_dead_letter = 2 };

  offset first;
  offset last;
  reason why = reason::locked;
  std::int16_t delivery_count = 0;
  /// Until the lock or the delay ends.
  std::int64_t time_left_ms = 0;
  /// The member that has the lock.
  std::string member = {};
};

/// A share group's unfinished jobs in one partition, as its leader counts them.
struct share_backlog {
  std::int64_t unfinished = 0;
  /// The timestamp of the first one; -1 if there is none, or it is unknown.
  std::int64_t oldest_ms = -1;
  std::vector<held_jobs> held = {};

  [[nodiscard]] std::vector<std::byte> encode() const {
    std::size_t size = head_bytes;
    for (const held_jobs& one : held) size += row_bytes + one.member.size();
    std::vector<std::byte> out(size);
    writer to(out);
    to.i64(unfinished);
    to.i64(oldest_ms);
    to.array_count(held.size(), false);
    for (const held_jobs& one : held) {
      to.i64(one.first.value());
      to.i64(one.last.value());
      to.i8(static_cast<std::int8_t>(one.why));
      to.i16(one.delivery_count);
      to.i64(one.time_left_ms);
      to.string(one.member, false);
    }
    return out;
  }

  /// Ignores the bytes that a later release may append.
  [[nodiscard]] static std::optional<share_backlog> decode(bytes_view field) {
    reader in(field);
    share_backlog out{.unfinished = in.i64(), .oldest_ms = in.i64()};
    out.held.resize(in.array_count(false, row_bytes));
    for (held_jobs& one : out.held) {
      one = {.first = offset(in.i64()),
             .last = offset(in.i64()),
             .why = static_cast<held_jobs::reason>(in.i8()),
             .delivery_count = in.i16(),
             .time_left_ms = in.i64(),
             .member = std::string(in.string(false))};
    }
    return in.ok() ? std::optional(std::move(out)) : std::nullopt;
  }

  static constexpr std::size_t head_bytes = 20;
  static constexpr std::size_t row_bytes = 29;
};

}  // namespace moldau::wire
