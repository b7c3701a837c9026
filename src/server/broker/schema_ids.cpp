#include "server/broker/schema_ids.hpp"

#include <fmt/format.h>

#include <algorithm>
#include <string_view>

#include "core/bytes/endian.hpp"

namespace moldau::broker {
namespace {

/// A byte 0 and a 4-byte id, or a byte 1 and a 16-byte guid. As in Confluent's deserializers, the last header with the
/// id's name overrides the beginning of the data.
schema_id read_schema_id(bool is_key, bytes_view data, std::span<const header_view> headers) {
  const std::string_view header_name = is_key ? "__key_schema_id" : "__value_schema_id";
  for (const header_view& header : headers) {
    if (header.key == header_name) data = header.value.value_or(bytes_view());
  }
  schema_id out{.is_key = is_key};
  if (data.size() > sizeof(out.id) && data.front() == std::byte{0}) {
    out.given = schema_id::form::number;
    out.id = bytes::load_be<std::int32_t>(data.data() + 1);
  } else if (data.size() > out.guid.size() && data.front() == std::byte{1}) {
    out.given = schema_id::form::guid;
    std::ranges::copy(data.subspan(1, out.guid.size()), out.guid.begin());
  }
  return out;
}

}  // namespace

std::string schema_id::guid_text() const {
  std::string out;
  for (std::size_t i = 0; given == form::guid && i < guid.size(); ++i) {
    out += fmt::format("{}{:02x}", i == 4 || i == 6 || i == 8 || i == 10 ? "-" : "", std::to_integer<int>(guid[i]));
  }
  return out;
}

result<void> schema_uses::add_use(std::int32_t index, const schema_id& used) {
  auto found = by_id_.find(used);
  if (found == by_id_.end()) {
    if (by_id_.size() == different_ids_max) {
      return fail(errc::invalid_record, fmt::format("The records have more than {} different schema ids. Write them "
                                                    "with a serializer that uses the schema registry.",
                                                    different_ids_max));
    }
    found = by_id_.try_emplace(used).first;
  }
  if (found->second.size() < indexes_max_) found->second.push_back(index);
  return {};
}

result<void> schema_uses::add(std::int32_t index, const record_view& record) {
  if (wanted_.key && record.key) MOLDAU_TRY(add_use(index, read_schema_id(true, *record.key, record.headers)));
  if (wanted_.value && record.value) MOLDAU_TRY(add_use(index, read_schema_id(false, *record.value, record.headers)));
  return {};
}

result<void> schema_uses::add_batch(wire::batch_view batch, wire::codec_context& codecs, wire::record_limits limits) {
  MOLDAU_TRY_ASSIGN(auto reader, wire::record_reader::open(batch, codecs, limits));
  record_view record;
  for (std::int32_t index = 0;; ++index) {
    MOLDAU_TRY_ASSIGN(const bool has_record, reader.next(record));
    if (!has_record) return {};
    MOLDAU_TRY(add(index, record));
  }
}

}  // namespace moldau::broker
