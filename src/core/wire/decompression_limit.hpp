#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>

namespace moldau::wire {

/// The most decompressed bytes of one batch that this process holds at a time: a record, a window of zstd, or a
/// consumer's whole batch. More gives `errc::message_too_large`. A program with a memory limit lowers it at its start.
inline std::atomic<std::size_t> decompressed_bytes_max{SIZE_MAX};

}  // namespace moldau::wire
