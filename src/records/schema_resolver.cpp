#include "records/schema_resolver.hpp"

#include "schema/formats/exact_values.hpp"

namespace moldau::records {
namespace {

constexpr std::size_t writers_max = 1000;
constexpr std::size_t unknown_ids_max = 10'000;

template <typename T>
result<T> with_record_error(result<T> outcome) {
  if (!outcome && outcome.error().code != errc::network_exception) outcome.error().code = errc::invalid_record;
  return outcome;
}

/// Reads data whose schema has no shape.
result<connect::typed_value> read_through_json(schema::parsed_schema& parsed, bytes_view payload) {
  MOLDAU_TRY_ASSIGN(const std::string text, parsed.to_json(payload));
  MOLDAU_TRY_ASSIGN(connect::value json, data::parse_json(text, data::json_fractions::decimal));
  return connect::typed_value{.value = std::move(json)};
}

}  // namespace

form writer_schema::form() const {
  const schema::format type = parsed_->type();
  return type == schema::format::avro ? form::avro : type == schema::format::json ? form::json_schema : form::protobuf;
}

const schema::avro::connect_plan* writer_schema::avro_plan() {
  if (form() != form::avro) return nullptr;
  if (!avro_plan_) avro_plan_ = schema::make_exact_avro_plan(schema::avro_root_of(*parsed_));
  return *avro_plan_ ? &**avro_plan_ : nullptr;
}

connect::schema writer_schema::shape() {
  if (form() == form::protobuf) return schema::exact_protobuf_shape(*parsed_).value_or(connect::schema());
  if (form() == form::json_schema) return schema::json_schema_shape(*parsed_).value_or(connect::schema());
  return avro_plan() != nullptr ? avro_plan()->shape : connect::schema();
}

result<connect::typed_value> writer_schema::read(bytes_view payload) {
  if (const auto* plan = avro_plan()) {
    MOLDAU_TRY_ASSIGN(connect::value got, with_record_error(schema::avro::decode_for_connect(*plan, payload, {})));
    return connect::typed_value{plan->shape, std::move(got)};
  }
  auto out =
      form() == form::protobuf ? schema::exact_protobuf_value(*parsed_, payload) : parsed_->to_connect(payload, {});
  if (!out && out.error().code == errc::invalid_argument) out = read_through_json(*parsed_, payload);
  return with_record_error(std::move(out));
}

std::optional<std::int32_t> apparent_schema_id(bytes_view data) {
  if (data.size() < 5 || data[0] != std::byte{0}) return std::nullopt;
  const std::int32_t id = schema::detail::read_schema_id(data)->schema_id;
  return id > 0 ? std::optional(id) : std::nullopt;
}

result<registered_data> schema_resolver::resolve(bytes_view data, const header_view* id_header) {
  if (id_header != nullptr) {
    MOLDAU_TRY_ASSIGN(prefixed_, with_record_error(cache_.with_id_prefix(*id_header, data)));
    data = as_bytes(prefixed_);
  }
  MOLDAU_TRY_ASSIGN(const auto framed, with_record_error(schema::detail::read_schema_id(data)));
  MOLDAU_TRY_ASSIGN(auto writer, by_id(framed.schema_id));
  return registered_data{std::move(writer), framed.payload};
}

result<registered_data> schema_resolver::resolve_apparent(bytes_view data) {
  const std::int32_t id = apparent_schema_id(data).value();
  if (const auto found = unknown_ids_.find(id); found != unknown_ids_.end()) return std::unexpected(found->second);
  auto out = resolve(data, nullptr);
  if (!out && out.error().code != errc::network_exception) {
    if (unknown_ids_.size() >= unknown_ids_max) unknown_ids_.clear();
    unknown_ids_.emplace(id, out.error());
  }
  return out;
}

result<std::shared_ptr<writer_schema>> schema_resolver::by_id(std::int32_t id) {
  if (const auto found = writers_.find(id); found != writers_.end()) return found->second;
  MOLDAU_TRY_ASSIGN(auto parsed, with_record_error(cache_.by_id(id)));
  if (writers_.size() >= writers_max) writers_.clear();
  return writers_[id] = std::make_shared<writer_schema>(id, std::move(parsed));
}

}  // namespace moldau::records
