#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "moldau/core/result.hpp"

/// The framing and the compression of Avro's object container files.
namespace moldau::connectors {

inline constexpr std::string_view avro_magic = "Obj\x01";
inline constexpr std::size_t avro_sync_bytes = 16;
/// In a file's metadata: its schema allows null only for the sake of tombstones.
inline constexpr std::string_view avro_tombstones_key = "moldau.tombstones";

enum class avro_codec : std::uint8_t { none, deflate, snappy, zstandard };
inline constexpr const char* avro_codec_names = "null, deflate, snappy or zstandard";

[[nodiscard]] std::optional<avro_codec> avro_codec_named(std::string_view name);
[[nodiscard]] std::string_view name_of(avro_codec codec);

[[nodiscard]] result<std::string> compress_avro_block(avro_codec codec, std::string_view bytes);
/// Errors: `bad_data` for a block that is damaged, or holds more than `bytes_max`.
[[nodiscard]] result<std::string> decompress_avro_block(avro_codec codec, std::string_view bytes,
                                                        std::size_t bytes_max);

}  // namespace moldau::connectors
