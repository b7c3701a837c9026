#include "avro_file.hpp"

#include <utility>

#include "common/avro/avro_blocks.hpp"
#include "core/schema/avro_codec.hpp"
#include "file_store.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::connectors::iceberg {
namespace {

namespace avro = moldau::schema::avro;

constexpr std::size_t avro_block_bytes_max = 256U << 20U;

result<std::string_view> take_avro_bytes(bytes_view& from, std::int64_t size) {
  if (size < 0 || std::cmp_greater(size, from.size())) return fatal("it ends too early");
  const std::string_view out = as_text(from.first(static_cast<std::size_t>(size)));
  from = from.subspan(out.size());
  return out;
}

result<std::string_view> take_sized_bytes(bytes_view& from) {
  MOLDAU_TRY_ASSIGN(const std::int64_t size, moldau::schema::detail::take_zigzag(from));
  return take_avro_bytes(from, size);
}

result<connect::properties> take_avro_metadata(bytes_view& from) {
  connect::properties out;
  while (true) {
    MOLDAU_TRY_ASSIGN(std::int64_t count, moldau::schema::detail::take_zigzag(from));
    if (count == 0) return out;
    // A negative count is followed by the size in bytes.
    if (count < 0) MOLDAU_TRY(moldau::schema::detail::take_zigzag(from));
    for (; count != 0; count += count < 0 ? 1 : -1) {
      MOLDAU_TRY_ASSIGN(const std::string_view name, take_sized_bytes(from));
      MOLDAU_TRY_ASSIGN(out[std::string(name)], take_sized_bytes(from));
    }
  }
}

/// A block's records are decoded as the items of an array.
result<void> decode_avro_block(const avro::type& record, std::int64_t count, const std::string& body,
                               std::vector<avro_record>& out) {
  if (count == 0 && body.empty()) return {};
  std::string array;
  append_avro_long(array, count);
  array.append(body).push_back('\0');
  const avro::type block{.kind = avro::kind::array, .items = &record};
  MOLDAU_TRY_ASSIGN(const value items, avro::decode(block, block, as_bytes(array), avro::notation::native));
  if (std::ssize(items.items()) != count) return fatal("a block has a wrong count");
  for (const value& item : items.items()) {
    avro_record& to = out.emplace_back();
    for (const avro::field& one : record.fields) to[one.properties["field-id"].integer()] = item[one.name.text()];
  }
  return {};
}

/// Knows the kinds that manifests have.
result<void> skip_avro_value(const avro::type& type, bytes_view& from) {
  using moldau::schema::detail::take_zigzag;
  const auto skip = [&](std::int64_t size) -> result<void> {
    MOLDAU_TRY(take_avro_bytes(from, size));
    return {};
  };
  switch (type.kind) {
    case avro::kind::null:
      return {};
    case avro::kind::boolean:
      return skip(1);
    case avro::kind::float32:
      return skip(4);
    case avro::kind::float64:
      return skip(8);
    case avro::kind::fixed:
      return skip(static_cast<std::int64_t>(type.size_bytes));
    case avro::kind::record:
      for (const avro::field& one : type.fields) MOLDAU_TRY(skip_avro_value(*one.type, from));
      return {};
    default:
      break;
  }
  MOLDAU_TRY_ASSIGN(std::int64_t number, take_zigzag(from));
  if (type.kind == avro::kind::int32 || type.kind == avro::kind::int64) return {};
  if (type.kind == avro::kind::bytes || type.kind == avro::kind::string) return skip(number);
  if (type.kind == avro::kind::union_of && number >= 0 && number < std::ssize(type.branches)) {
    return skip_avro_value(*type.branches[static_cast<std::size_t>(number)], from);
  }
  while (type.kind == avro::kind::array && number >= 0 && number <= std::ssize(from)) {
    if (number == 0) return {};
    while (number-- > 0) MOLDAU_TRY(skip_avro_value(*type.items, from));
    MOLDAU_TRY_ASSIGN(number, take_zigzag(from));
  }
  return fatal("a record has an unexpected type or length");
}

/// Calls `read_block` with the records' type, and each block's count and body. Returns the file's metadata.
result<connect::properties> read_avro_blocks(bytes_view rest, const auto& read_block) {
  MOLDAU_TRY_ASSIGN(const std::string_view magic, take_avro_bytes(rest, std::ssize(avro_magic)));
  if (magic != avro_magic) return fatal("it isn't an Avro file");
  MOLDAU_TRY_ASSIGN(connect::properties metadata, take_avro_metadata(rest));
  MOLDAU_TRY_ASSIGN(const std::string_view marker, take_avro_bytes(rest, avro_sync_bytes));
  const auto codec = avro_codec_named(metadata.try_emplace("avro.codec", "null").first->second);
  if (!codec) return fatal(std::string("its codec isn't ") + avro_codec_names);
  MOLDAU_TRY_ASSIGN(const auto types, avro::type_tree::parse(metadata["avro.schema"]));
  while (!rest.empty()) {
    MOLDAU_TRY_ASSIGN(const std::int64_t count, moldau::schema::detail::take_zigzag(rest));
    MOLDAU_TRY_ASSIGN(const std::string_view compressed, take_sized_bytes(rest));
    MOLDAU_TRY_ASSIGN(const std::string_view end, take_avro_bytes(rest, avro_sync_bytes));
    if (end != marker) return fatal("a block doesn't end with the file's sync marker");
    MOLDAU_TRY_ASSIGN(const std::string body, decompress_avro_block(*codec, compressed, avro_block_bytes_max));
    MOLDAU_TRY(read_block(types->root(), count, body));
  }
  return metadata;
}

}  // namespace

void append_avro_long(std::string& to, std::int64_t number) {
  moldau::schema::detail::append_zigzag(to, number);
}

void append_avro_bytes(std::string& to, std::string_view bytes) {
  append_avro_long(to, std::ssize(bytes));
  to += bytes;
}

result<std::string> write_avro_file(connect::properties metadata, std::int64_t count, std::string_view body) {
  metadata["avro.codec"] = name_of(avro_codec::deflate);
  std::string out(avro_magic);
  append_avro_long(out, std::ssize(metadata));
  for (const auto& [name, text] : metadata) {
    append_avro_bytes(out, name);
    append_avro_bytes(out, text);
  }
  append_avro_long(out, 0);
  const std::string marker = unique_name().substr(0, avro_sync_bytes);
  out += marker;
  if (count == 0) return out;
  MOLDAU_TRY_ASSIGN(const std::string compressed, compress_avro_block(avro_codec::deflate, body));
  append_avro_long(out, count);
  append_avro_bytes(out, compressed);
  return out + marker;
}

result<std::int64_t> take_avro_long(std::string_view& from) {
  bytes_view rest = as_bytes(from);
  MOLDAU_TRY_ASSIGN(const std::int64_t out, moldau::schema::detail::take_zigzag(rest));
  from = as_text(rest);
  return out;
}

result<avro_contents> split_avro_file(std::string_view bytes) {
  std::vector<std::string> records;
  const auto split = [&](const avro::type& record, std::int64_t count, const std::string& body) -> result<void> {
    bytes_view rest = as_bytes(body);
    for (; count > 0 && !rest.empty(); --count) {
      const bytes_view before = rest;
      MOLDAU_TRY(skip_avro_value(record, rest));
      if (rest.size() == before.size()) break;
      records.emplace_back(as_text(before.first(before.size() - rest.size())));
    }
    if (count != 0 || !rest.empty()) return fatal("a block has a wrong count");
    return {};
  };
  auto metadata = read_avro_blocks(as_bytes(bytes), split);
  if (!metadata) return fatal(metadata.error().message);
  return avro_contents{*std::move(metadata), std::move(records)};
}

result<std::vector<avro_record>> read_avro_file(std::string_view bytes) {
  std::vector<avro_record> out;
  const auto decode = [&](const avro::type& record, std::int64_t count, const std::string& body) {
    return decode_avro_block(record, count, body, out);
  };
  if (const auto read = read_avro_blocks(as_bytes(bytes), decode); !read) return fatal(read.error().message);
  return out;
}

}  // namespace moldau::connectors::iceberg
