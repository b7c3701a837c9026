#include "avro_writer.hpp"

#include <random>
#include <string>
#include <utility>

#include "common/assert.hpp"
#include "core/schema/formats/avro_connect.hpp"
#include "moldau/connect/connector.hpp"
#include "moldau/schema/framing.hpp"

namespace moldau::connectors::s3 {
namespace {

namespace avro = moldau::schema::avro;
using moldau::schema::detail::append_zigzag;

/// The size at which Avro's Java library ends a block.
constexpr std::size_t avro_block_bytes = 64'000;
/// Bounds a block of records that take no bytes.
constexpr std::int64_t avro_block_records = 10'000;

void append_sized(std::string& to, std::string_view bytes) {
  append_zigzag(to, std::ssize(bytes));
  to += bytes;
}

std::string make_sync_marker() {
  std::random_device random;
  std::string out;
  while (out.size() < avro_sync_bytes) out.push_back(static_cast<char>(random()));
  return out;
}

class avro_encoder final : public object_encoder {
 public:
  /// `encoded_null` is empty if the schema has no null.
  avro_encoder(avro_codec codec, std::string_view schema_text, bool marks_tombstones, std::string encoded_null)
      : codec_(codec), encoded_null_(std::move(encoded_null)), header_(avro_magic) {
    append_zigzag(header_, marks_tombstones ? 3 : 2);
    append_sized(header_, "avro.schema");
    append_sized(header_, schema_text);
    append_sized(header_, "avro.codec");
    append_sized(header_, name_of(codec));
    if (marks_tombstones) {
      append_sized(header_, avro_tombstones_key);
      append_sized(header_, "true");
    }
    append_zigzag(header_, 0);
    header_ += sync_marker_;
  }

  result<void> add(const connect::value& one, std::string_view prepared, std::string& out) override {
    // A tombstone takes the schema of the object that it joins.
    MOLDAU_CONNECTOR_ASSERT(!one.is_null() || !encoded_null_.empty());
    block_ += one.is_null() ? encoded_null_ : prepared;
    ++record_count_;
    return block_.size() >= avro_block_bytes || record_count_ >= avro_block_records ? flush(out) : result<void>();
  }
  result<void> flush(std::string& out) override {
    out += std::exchange(header_, {});
    if (record_count_ == 0) return {};
    MOLDAU_TRY_ASSIGN(const std::string compressed, compress_avro_block(codec_, std::exchange(block_, {})));
    append_zigzag(out, std::exchange(record_count_, 0));
    append_sized(out, compressed);
    out += sync_marker_;
    return {};
  }
  result<void> finish(std::string& out) override { return flush(out); }
  [[nodiscard]] std::size_t held_bytes() const override { return header_.capacity() + block_.capacity(); }

 private:
  avro_codec codec_;
  std::string encoded_null_;
  std::string sync_marker_ = make_sync_marker();
  /// Empty once it is written.
  std::string header_;
  std::string block_;
  std::int64_t record_count_ = 0;
};

class avro_format final : public object_format {
 public:
  explicit avro_format(const avro_writer_options& options) : options_(options) {}

  result<void> prepare(const connect::schema& type, const connect::value& one, std::string& prepared) override {
    auto done = use_schema(type);
    if (done) done = encode(one, prepared);
    if (!done) return connect::bad_data("AvroFormat can't write this: " + done.error().message);
    return {};
  }

  result<std::unique_ptr<object_encoder>> open(const connect::schema& type) override {
    MOLDAU_TRY(use_schema(type));
    std::string encoded_null;
    if (!encode({}, encoded_null)) encoded_null.clear();
    return std::make_unique<avro_encoder>(options_.codec, types_->print(false), adds_null(type),
                                          std::move(encoded_null));
  }

 private:
  [[nodiscard]] bool adds_null(const connect::schema& type) const {
    return options_.holds_tombstones && type && !type.is_optional();
  }

  result<void> use_schema(const connect::schema& type) {
    if (!types_ || type != type_) {
      const moldau::schema::connect_options mapping{.has_metadata = options_.has_metadata,
                                                    .is_enhanced = options_.is_enhanced,
                                                    .scrubs_names = options_.scrubs_names};
      MOLDAU_TRY_ASSIGN(const std::string text,
                        avro::file_schema_text(adds_null(type) ? type.optional() : type, mapping));
      MOLDAU_TRY_ASSIGN(types_, avro::type_tree::parse(text));
    }
    // The newest handle makes the next comparison quick.
    type_ = type;
    return {};
  }

  /// Encodes an array of one item, as the source decodes a block. So both have the same limit of depth, and plain bytes
  /// keep their length, which the registry's format leaves out.
  result<void> encode(const connect::value& one, std::string& to) const {
    MOLDAU_TRY_ASSIGN(const connect::value item, type_ ? one : avro::to_anything(one));
    const avro::type list{.kind = avro::kind::array, .items = &types_->root()};
    to.clear();
    MOLDAU_TRY(avro::encode(list, connect::value::array({item}),
                            {.scrubs_names = options_.scrubs_names, .refuses_ambiguity = true}, to));
    MOLDAU_CONNECTOR_ASSERT(to.size() >= 2 && to.front() == '\2' && to.back() == '\0');
    to.pop_back();
    to.erase(0, 1);
    return {};
  }

  avro_writer_options options_;
  connect::schema type_;
  std::unique_ptr<const avro::type_tree> types_;
};

}  // namespace

std::unique_ptr<object_format> make_avro_format(const avro_writer_options& options) {
  return std::make_unique<avro_format>(options);
}

}  // namespace moldau::connectors::s3
