#include "write_options.hpp"

#include <algorithm>
#include <array>

#include "common/s3/config_keys.hpp"

namespace moldau::connectors::iceberg {
namespace {

constexpr std::string_view codec_property = "write.parquet.compression-codec";
constexpr std::string_view level_property = "write.parquet.compression-level";
constexpr std::string_view file_size_property = "write.target-file-size-bytes";
constexpr std::string_view data_path_property = "write.data.path";
constexpr std::string_view metadata_path_property = "write.metadata.path";
constexpr std::string_view default_metrics_property = "write.metadata.metrics.default";
constexpr std::string_view column_metrics_prefix = "write.metadata.metrics.column.";
constexpr std::array<std::string_view, 6> parquet_codecs = {"zstd", "snappy", "gzip", "brotli", "lz4", "uncompressed"};

std::unexpected<error> invalid_property(std::string_view name, std::string_view text) {
  return fatal("The table property " + std::string(name) + "=" + std::string(text) + " isn't supported");
}

result<metrics_mode> parse_metrics_mode(std::string_view name, const std::string& given) {
  const std::string text = s3::lower_case(given);
  if (text == "none" || text == "counts") return metrics_mode{text == "counts", 0};
  if (text == "full") return metrics_mode{true, SIZE_MAX};
  constexpr std::string_view truncate = "truncate(";
  if (text.starts_with(truncate) && text.ends_with(')')) {
    const auto length =
        connect::detail::parse<std::size_t>(text.substr(truncate.size(), text.size() - truncate.size() - 1));
    if (length > 0) return metrics_mode{true, *length};
  }
  return invalid_property(name, given);
}

bool is_local(std::string_view location) {
  return location.starts_with('/') || location.starts_with("file:");
}

std::string with_one_slash(std::string_view folder) {
  while (folder.ends_with('/')) folder.remove_suffix(1);
  return std::string(folder) + "/";
}

}  // namespace

bool is_write_property(std::string_view name, std::string_view text) {
  if (name == "write.format.default") return connect::detail::equals_without_case(text, "parquet");
  constexpr std::array known = {codec_property,     level_property,         file_size_property,
                                data_path_property, metadata_path_property, default_metrics_property};
  return std::ranges::find(known, name) != known.end() || name.starts_with(column_metrics_prefix);
}

result<write_options> read_write_options(const connect::properties& given, std::string_view location,
                                         const field& root) {
  write_options out{.data_folder = with_one_slash(location) + "data/",
                    .metadata_folder = with_one_slash(location) + "metadata/"};
  for (const auto& [name, text] : given) {
    if (name == codec_property) {
      out.codec = s3::lower_case(text);
      if (std::ranges::find(parquet_codecs, out.codec) == parquet_codecs.end()) return invalid_property(name, text);
      if (out.codec == "uncompressed") out.codec = "none";
    } else if (name == level_property) {
      out.compression_level = connect::detail::parse<int>(text);
      if (!out.compression_level) return invalid_property(name, text);
    } else if (name == file_size_property) {
      out.target_file_bytes = connect::detail::parse<std::size_t>(text).value_or(0);
      if (out.target_file_bytes == 0) return invalid_property(name, text);
    } else if ((name == data_path_property || name == metadata_path_property) && is_local(text) && !location.empty() &&
               !is_local(location)) {
      return fatal("The table property " + std::string(name) + "=" + text +
                   " names a local folder, but the table is in " + std::string(location));
    } else if (name == data_path_property) {
      out.data_folder = with_one_slash(text);
    } else if (name == metadata_path_property) {
      out.metadata_folder = with_one_slash(text);
    } else if (name == default_metrics_property) {
      MOLDAU_TRY_ASSIGN(out.default_metrics, parse_metrics_mode(name, text));
    } else if (name.starts_with(column_metrics_prefix)) {
      MOLDAU_TRY_ASSIGN(const metrics_mode mode, parse_metrics_mode(name, text));
      const field* const column = find_by_path(root, name.substr(column_metrics_prefix.size()), false);
      if (column != nullptr) out.column_metrics[column->id] = mode;
    }
  }
  return out;
}

}  // namespace moldau::connectors::iceberg
