#include "text_formats.hpp"

#include <zlib.h>

#include <algorithm>
#include <array>
#include <new>
#include <utility>
#include <vector>

#include "core/values/base64.hpp"
#include "core/values/json.hpp"
#include "moldau/connect/connector.hpp"

namespace moldau::connectors::s3 {
namespace {

class plain_encoder final : public object_encoder {
 public:
  result<void> add(const connect::value& /*one*/, std::string_view prepared, std::string& out) override {
    out += prepared;
    return {};
  }
  result<void> flush(std::string& /*out*/) override { return {}; }
  result<void> finish(std::string& /*out*/) override { return {}; }
  [[nodiscard]] std::size_t held_bytes() const override { return 0; }
};

class gzip_encoder final : public object_encoder {
 public:
  explicit gzip_encoder(int level) {
    constexpr int window_bits_for_gzip = 15 + 16;
    if (deflateInit2(&stream_, level, Z_DEFLATED, window_bits_for_gzip, 8, Z_DEFAULT_STRATEGY) != Z_OK) {
      throw std::bad_alloc();
    }
  }
  gzip_encoder(const gzip_encoder&) = delete;
  gzip_encoder& operator=(const gzip_encoder&) = delete;
  ~gzip_encoder() override { deflateEnd(&stream_); }

  result<void> add(const connect::value& /*one*/, std::string_view prepared, std::string& out) override {
    return compress_into(out, prepared, Z_NO_FLUSH);
  }
  result<void> flush(std::string& /*out*/) override { return {}; }
  result<void> finish(std::string& out) override { return compress_into(out, {}, Z_FINISH); }
  /// zlib's window and tables.
  [[nodiscard]] std::size_t held_bytes() const override { return 270U << 10U; }

 private:
  result<void> compress_into(std::string& out, std::string_view bytes, int mode) {
    stream_.next_in = reinterpret_cast<Bytef*>(const_cast<char*>(bytes.data()));  // zlib only reads there.
    stream_.avail_in = static_cast<uInt>(bytes.size());
    do {
      std::array<char, 16384> piece;  // zlib fills it.
      stream_.next_out = reinterpret_cast<Bytef*>(piece.data());
      stream_.avail_out = piece.size();
      if (deflate(&stream_, mode) == Z_STREAM_ERROR) return connect::fatal("zlib couldn't compress an object");
      out.append(piece.data(), piece.size() - stream_.avail_out);
    } while (stream_.avail_out == 0);
    return {};
  }

  z_stream stream_{};
};

class text_format : public object_format {
 public:
  explicit text_format(std::optional<int> gzip_level) : gzip_level_(gzip_level) {}

  result<std::unique_ptr<object_encoder>> open(const connect::schema& /*type*/) override {
    if (gzip_level_) return std::make_unique<gzip_encoder>(*gzip_level_);
    return std::make_unique<plain_encoder>();
  }

 private:
  std::optional<int> gzip_level_;
};

bool has_decimals(const connect::schema& type) {
  if (!type) return false;
  for (std::size_t i = 0; i < type.field_count(); ++i) {
    if (has_decimals(type.field_type(i))) return true;
  }
  return type.name() == connect::decimal_name || has_decimals(type.keys()) || has_decimals(type.items());
}

/// Replaces each decimal by its unscaled bytes, which JSON then has in base64.
connect::value with_decimal_bytes(const connect::value& one) {
  using connect::value;
  if (one.kind() == connect::value_kind::decimal) return value::bytes(one.bytes());
  if (one.kind() == connect::value_kind::map) {
    std::vector<value::entry> entries;
    for (std::size_t i = 0; i < one.map_size(); ++i) {
      entries.emplace_back(with_decimal_bytes(one.map_key(i)), with_decimal_bytes(one.map_value(i)));
    }
    return value::map(entries);
  }
  if (one.items().empty()) return one;
  std::vector<value> items;
  for (const value& item : one.items()) items.push_back(with_decimal_bytes(item));
  return one.kind() == connect::value_kind::array ? value::array(items) : value::structure(one.type(), items);
}

class json_format final : public text_format {
 public:
  json_format(bool has_numeric_decimals, std::optional<int> gzip_level)
      : text_format(gzip_level), has_numeric_decimals_(has_numeric_decimals) {}

  result<void> prepare(const connect::schema& type, const connect::value& one, std::string& prepared) override {
    if (!type.is(last_type_)) {
      last_type_ = type;
      // Without a schema, a decimal is a number that was too long for a double, and it stays a number.
      encodes_decimals_ = !has_numeric_decimals_ && has_decimals(type);
    }
    prepared.clear();
    constexpr values::json_style style{.has_entries_as_pairs = true};
    MOLDAU_TRY(encodes_decimals_ ? values::append_json(prepared, with_decimal_bytes(one), style)
                                 : values::append_json(prepared, one, style));
    prepared.push_back('\n');
    return {};
  }

 private:
  bool has_numeric_decimals_;
  connect::schema last_type_;
  bool encodes_decimals_ = false;
};

class bytes_format final : public text_format {
 public:
  bytes_format(std::string separator, bool uses_base64, bool holds_tombstones, std::optional<int> gzip_level)
      : text_format(gzip_level),
        separator_(std::move(separator)),
        uses_base64_(uses_base64),
        holds_tombstones_(holds_tombstones) {}

  result<void> prepare(const connect::schema& /*type*/, const connect::value& one, std::string& prepared) override {
    if (one.is_null() && holds_tombstones_) {
      prepared.assign(base64_tombstone).append(separator_);
      return {};
    }
    if (one.kind() != connect::value_kind::bytes && one.kind() != connect::value_kind::string) {
      return connect::bad_data(one.is_null() ? "ByteArrayFormat can't write a null"
                                             : "ByteArrayFormat writes only bytes and text: use ByteArrayConverter");
    }
    prepared.clear();
    if (uses_base64_) values::append_base64(prepared, one.bytes());
    if (!uses_base64_) prepared += as_text(one.bytes());
    prepared += separator_;
    return {};
  }

 private:
  std::string separator_;
  bool uses_base64_;
  bool holds_tombstones_;
};

}  // namespace

std::unique_ptr<object_format> make_json_format(bool has_numeric_decimals, std::optional<int> gzip_level) {
  return std::make_unique<json_format>(has_numeric_decimals, gzip_level);
}

std::unique_ptr<object_format> make_bytes_format(std::string separator, bool uses_base64, bool holds_tombstones,
                                                 std::optional<int> gzip_level) {
  return std::make_unique<bytes_format>(std::move(separator), uses_base64, holds_tombstones, gzip_level);
}

}  // namespace moldau::connectors::s3
