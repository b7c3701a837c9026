#include "avro_reader.hpp"

#include <optional>
#include <string>
#include <utility>

#include "common/avro/avro_blocks.hpp"
#include "core/schema/formats/avro_connect.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::connectors::s3 {
namespace {

namespace avro = moldau::schema::avro;

constexpr std::size_t varint_bytes_max = 10;
/// Empty records take no bytes. A block that claims more of them has a damaged count.
constexpr std::size_t empty_records_max = 100'000;
constexpr std::size_t metadata_entries_max = 1000;

class avro_decoder final : public object_decoder {
 public:
  avro_decoder(const decoder_options& options, object_bytes bytes)
      : bytes_(std::move(bytes)),
        block_bytes_max_(options.record_bytes_max),
        mapping_{.is_enhanced = options.has_enhanced_avro_schemas} {}

  result<void> read_header() {
    MOLDAU_TRY(buffer(avro_magic.size()));
    if (!bytes_.unread().starts_with(avro_magic)) return connect::bad_data("it isn't an Avro object container file");
    bytes_.consume(avro_magic.size());
    MOLDAU_TRY_ASSIGN(connect::properties metadata, read_metadata());
    MOLDAU_TRY_ASSIGN(sync_marker_, take(avro_sync_bytes));
    const std::string& name = metadata.try_emplace("avro.codec", "null").first->second;
    const auto codec = avro_codec_named(name);
    if (!codec) return connect::bad_data("its codec is " + name.substr(0, 50) + ", not " + avro_codec_names);
    codec_ = *codec;
    const auto planned = plan(metadata["avro.schema"], metadata.contains(std::string(avro_tombstones_key)));
    if (!planned) return connect::bad_data("its Avro schema can't be used: " + planned.error().message);
    return {};
  }

  result<std::optional<decoded_record>> next() override {
    while (index_ == record_count_) {
      MOLDAU_TRY(buffer(1));
      if (bytes_.unread().empty()) return std::nullopt;
      MOLDAU_TRY(read_block());
    }
    const std::size_t index = index_++;
    // Each lost record counts, so that later ones keep their keys and headers.
    if (!records_) return decoded_record{.problem = "its Avro block can't be read: " + records_.error().message};
    const connect::value& item = records_->items()[index];
    if (!block_plan_) return decoded_record{.content = avro::from_anything(item)};
    const connect::schema& type = block_plan_->children.front().shape;
    return decoded_record{item.is_null() && !type.is_optional() ? connect::schema() : type, item};
  }

 private:
  /// Makes `size` bytes available, or all that are left.
  result<void> buffer(std::size_t size) {
    while (bytes_.unread().size() < size && !bytes_.is_complete()) MOLDAU_TRY(bytes_.read_more());
    return {};
  }

  result<std::string> take(std::size_t size) {
    MOLDAU_TRY(buffer(size));
    if (bytes_.unread().size() < size) return connect::bad_data("its Avro data ends too early");
    std::string out(bytes_.unread().substr(0, size));
    bytes_.consume(size);
    return out;
  }

  result<std::int64_t> take_long() {
    MOLDAU_TRY(buffer(varint_bytes_max));
    bytes_view rest = as_bytes(bytes_.unread());
    const auto number = moldau::schema::detail::take_zigzag(rest);
    if (!number) return connect::bad_data("its Avro data ends too early, or has an invalid number");
    bytes_.consume(bytes_.unread().size() - rest.size());
    return *number;
  }

  result<std::string> take_sized(std::size_t size_max) {
    MOLDAU_TRY_ASSIGN(const std::int64_t size, take_long());
    if (size < 0) return connect::bad_data("its Avro data has a negative length");
    if (std::cmp_greater(size, size_max)) return connect::bad_data("a part of it is longer than record.max.bytes");
    return take(static_cast<std::size_t>(size));
  }

  result<connect::properties> read_metadata() {
    connect::properties out;
    for (std::size_t entries = 0;;) {
      MOLDAU_TRY_ASSIGN(std::int64_t count, take_long());
      if (count == 0) return out;
      // A negative count is followed by the size in bytes.
      if (count < 0) MOLDAU_TRY(take_long());
      for (; count != 0; count += count < 0 ? 1 : -1) {
        if (++entries > metadata_entries_max) return connect::bad_data("its Avro header has too many entries");
        MOLDAU_TRY_ASSIGN(const std::string key, take_sized(block_bytes_max_));
        MOLDAU_TRY_ASSIGN(std::string text, take_sized(block_bytes_max_));
        if (key == "avro.schema" || key == "avro.codec" || key == avro_tombstones_key) out[key] = std::move(text);
      }
    }
  }

  result<void> plan(std::string_view schema_text, bool has_added_null) {
    MOLDAU_TRY_ASSIGN(types_, avro::type_tree::parse(schema_text));
    block_type_.items = &types_->root();
    if (types_->root().name == avro::anything_name) return {};
    MOLDAU_TRY_ASSIGN(avro::connect_plan root, avro::make_connect_plan(types_->root(), mapping_));
    if (has_added_null) {
      root.shape = root.shape.optional(false);
      for (avro::connect_plan& branch : root.children) {
        if (root.avro->is_simple_union()) branch.shape = branch.shape.optional(false);
      }
    }
    block_plan_ = {.avro = &block_type_, .kind = connect::value_kind::array, .children = {std::move(root)}};
    return {};
  }

  /// A block's records are decoded as the items of an array.
  [[nodiscard]] result<connect::value> decode_block(std::int64_t count, std::string_view compressed) const {
    MOLDAU_TRY_ASSIGN(const std::string body, decompress_avro_block(codec_, compressed, block_bytes_max_));
    std::string array;
    if (count > 0) moldau::schema::detail::append_zigzag(array, count);
    array.append(body).push_back('\0');
    MOLDAU_TRY_ASSIGN(connect::value out,
                      block_plan_ ? avro::decode_for_connect(*block_plan_, as_bytes(array), mapping_)
                                  : avro::decode(block_type_, block_type_, as_bytes(array), avro::notation::native));
    if (std::ssize(out.items()) != count) return connect::bad_data("it has more records than it says");
    return out;
  }

  result<void> read_block() {
    MOLDAU_TRY_ASSIGN(const std::int64_t count, take_long());
    MOLDAU_TRY_ASSIGN(const std::string compressed, take_sized(block_bytes_max_));
    MOLDAU_TRY_ASSIGN(const std::string marker, take(avro_sync_bytes));
    if (marker != sync_marker_) return connect::bad_data("an Avro block doesn't end with the file's sync marker");
    if (count < 0 || std::cmp_greater(count, block_bytes_max_ + empty_records_max)) {
      return connect::bad_data("an Avro block has an invalid number of records");
    }
    records_ = decode_block(count, compressed);
    if (!records_ && count == 0) return connect::bad_data("an Avro block without records has data");
    record_count_ = static_cast<std::size_t>(count);
    index_ = 0;
    return {};
  }

  object_bytes bytes_;
  std::size_t block_bytes_max_;
  moldau::schema::connect_options mapping_;
  std::string sync_marker_;
  avro_codec codec_ = avro_codec::none;
  std::unique_ptr<const avro::type_tree> types_;
  avro::type block_type_{.kind = avro::kind::array};
  /// Unset for data without a schema.
  std::optional<avro::connect_plan> block_plan_;
  result<connect::value> records_;
  std::size_t record_count_ = 0;
  std::size_t index_ = 0;
};

}  // namespace

result<std::unique_ptr<object_decoder>> open_avro_decoder(const decoder_options& options, object_bytes bytes) {
  auto decoder = std::make_unique<avro_decoder>(options, std::move(bytes));
  MOLDAU_TRY(decoder->read_header());
  return decoder;
}

}  // namespace moldau::connectors::s3
