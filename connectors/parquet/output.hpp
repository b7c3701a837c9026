#pragma once

#include <arrow/io/interfaces.h>
#include <arrow/util/compression.h>

#include <string>
#include <string_view>
#include <utility>

#include "moldau/connect/connector.hpp"

/// The stream and the codecs of both Parquet writers.
namespace moldau::connectors::parquet_format {

/// Collects the file's bytes until they are taken.
class collecting_stream final : public arrow::io::OutputStream {
 public:
  using arrow::io::OutputStream::Write;
  arrow::Status Write(const void* data, std::int64_t size) override {
    bytes_.append(static_cast<const char*>(data), static_cast<std::size_t>(size));
    position_ += size;
    return arrow::Status::OK();
  }
  arrow::Status Close() override { return arrow::Status::OK(); }
  [[nodiscard]] arrow::Result<std::int64_t> Tell() const override { return position_; }
  [[nodiscard]] bool closed() const override { return false; }

  void move_to(std::string& out) {
    if (out.empty()) out.swap(bytes_);
    out += bytes_;
    bytes_.clear();
    bytes_.shrink_to_fit();
  }

 private:
  std::string bytes_;
  std::int64_t position_ = 0;
};

inline result<arrow::Compression::type> compression_named(std::string_view codec) {
  constexpr std::pair<std::string_view, arrow::Compression::type> codecs[] = {
      {"none", arrow::Compression::UNCOMPRESSED}, {"snappy", arrow::Compression::SNAPPY},
      {"gzip", arrow::Compression::GZIP},         {"brotli", arrow::Compression::BROTLI},
      {"lz4", arrow::Compression::LZ4},           {"zstd", arrow::Compression::ZSTD}};
  for (const auto& [name, type] : codecs) {
    if (name == codec) return type;
  }
  return connect::fatal("Parquet has no codec " + std::string(codec));
}

}  // namespace moldau::connectors::parquet_format
