#include "avro_file.hpp"

#include <utility>

#include "common/avro/avro_blocks.hpp"
#include "file_store.hpp"
#include "moldau/schema/framing.hpp"
#include "schema/avro_codec.hpp"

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

result<std::vector<avro_record>> read_avro_records(bytes_view rest) {
  MOLDAU_TRY_ASSIGN(const std::string_view magic, take_avro_bytes(rest, std::ssize(avro_magic)));
  if (magic != avro_magic) return fatal("it isn't an Avro file");
  MOLDAU_TRY_ASSIGN(connect::properties metadata, take_avro_metadata(rest));
  MOLDAU_TRY_ASSIGN(const std::string_view marker, take_avro_bytes(rest, avro_sync_bytes));
  const auto codec = avro_codec_named(metadata.try_emplace("avro.codec", "null").first->second);
  if (!codec) return fatal(std::string("its codec isn't ") + avro_codec_names);
  MOLDAU_TRY_ASSIGN(const auto types, avro::type_tree::parse(metadata["avro.schema"]));
  std::vector<avro_record> out;
  while (!rest.empty()) {
    MOLDAU_TRY_ASSIGN(const std::int64_t count, moldau::schema::detail::take_zigzag(rest));
    MOLDAU_TRY_ASSIGN(const std::string_view compressed, take_sized_bytes(rest));
    MOLDAU_TRY_ASSIGN(const std::string_view end, take_avro_bytes(rest, avro_sync_bytes));
    if (end != marker) return fatal("a block doesn't end with the file's sync marker");
    MOLDAU_TRY_ASSIGN(const std::string body, decompress_avro_block(*codec, compressed, avro_block_bytes_max));
    MOLDAU_TRY(decode_avro_block(types->root(), count, body, out));
  }
  return out;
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

result<std::vector<avro_record>> read_avro_file(std::string_view bytes) {
  auto out = read_avro_records(as_bytes(bytes));
  if (!out) return fatal(out.error().message);
  return out;
}

}  // namespace moldau::connectors::iceberg
