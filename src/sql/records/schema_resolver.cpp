#include "sql/records/schema_resolver.hpp"

#include "core/base/assert.hpp"
#include "core/schema/formats/exact_values.hpp"
#include "core/values/logical_types.hpp"
#include "sql/records/schema_history.hpp"

namespace moldau::records {
namespace {

constexpr std::size_t writers_max = 1000;
/// Each of a topic's binary keys can look like another schema id.
constexpr std::size_t failed_ids_max = 10'000;

template <typename T>
result<T> with_record_error(result<T> outcome) {
  if (!outcome && outcome.error().code != errc::network_exception) outcome.error().code = errc::invalid_record;
  return outcome;
}

/// Reads data whose schema has no shape.
result<connect::typed_value> read_through_json(schema::parsed_schema& parsed, bytes_view payload) {
  MOLDAU_TRY_ASSIGN(const std::string text, parsed.to_json(payload));
  MOLDAU_TRY_ASSIGN(connect::value json, values::parse_json(text, values::json_fractions::decimal));
  return connect::typed_value{.value = std::move(json)};
}

}  // namespace

form writer_schema::form() const {
  const schema::format type = parsed_->type();
  return type == schema::format::avro ? form::avro : type == schema::format::json ? form::json_schema : form::protobuf;
}

const schema::avro::connect_plan* writer_schema::exact_avro_plan() {
  if (form() != form::avro) return nullptr;
  if (!avro_plan_) avro_plan_ = schema::make_exact_avro_plan(schema::avro_root_of(*parsed_));
  return *avro_plan_ ? &**avro_plan_ : nullptr;
}

const schema::avro::connect_plan* writer_schema::avro_plan() {
  const auto* const plan = exact_avro_plan();
  return plan != nullptr && !type_of(plan->shape).is_open ? plan : nullptr;
}

writer_schema::record_type& writer_schema::type_of(const connect::schema& shape) {
  const auto [known, is_new] = types_.try_emplace(shape.raw());
  if (is_new) known->second.is_open = schema::is_open_shape(shape);
  return known->second;
}

connect::schema writer_schema::exact_shape() {
  if (form() == form::protobuf) return schema::exact_protobuf_shape(*parsed_).value_or(connect::schema());
  if (form() == form::json_schema) return schema::json_schema_shape(*parsed_).value_or(connect::schema());
  return exact_avro_plan() != nullptr ? exact_avro_plan()->shape : connect::schema();
}

connect::schema writer_schema::shape() {
  const connect::schema exact = exact_shape();
  return type_of(exact).is_open ? connect::schema() : exact;
}

result<connect::typed_value> writer_schema::read_exact(bytes_view payload, bool& has_undeclared) {
  if (const auto* plan = exact_avro_plan()) {
    MOLDAU_TRY_ASSIGN(connect::value got, with_record_error(schema::avro::decode_for_connect(*plan, payload, {})));
    return connect::typed_value{plan->shape, std::move(got)};
  }
  const auto read_json = [&]() -> result<connect::typed_value> {
    MOLDAU_TRY_ASSIGN(schema::exact_json got, schema::exact_json_value(*parsed_, payload));
    has_undeclared = got.has_undeclared;
    return std::move(got.content);
  };
  auto out = form() == form::protobuf      ? schema::exact_protobuf_value(*parsed_, payload)
             : form() == form::json_schema ? read_json()
                                           : parsed_->to_connect(payload, {});
  if (!out && out.error().code == errc::invalid_argument) out = read_through_json(*parsed_, payload);
  return with_record_error(std::move(out));
}

result<connect::typed_value> writer_schema::read(bytes_view payload) {
  bool has_undeclared = false;
  MOLDAU_TRY_ASSIGN(connect::typed_value out, read_exact(payload, has_undeclared));
  if (has_undeclared) return connect::typed_value{.value = values::to_readable(out.schema, out.value)};
  if (out.schema && type_of(out.schema).is_open) return with_record_error(read_through_json(*parsed_, payload));
  return out;
}

result<connect::typed_value> writer_schema::read_fields(bytes_view payload, schema_history* history) {
  bool has_undeclared = false;
  MOLDAU_TRY_ASSIGN(connect::typed_value out, read_exact(payload, has_undeclared));
  MOLDAU_TRY_ASSIGN(const value_conversion* const conversion, find_conversion(out.schema, history, payload));
  if (conversion == nullptr) return out;
  return connect::typed_value{conversion->shape, conversion->apply(out.value)};
}

result<connect::schema> writer_schema::fields_shape(schema_history* history) {
  const connect::schema exact = exact_shape();
  MOLDAU_TRY_ASSIGN(const value_conversion* const conversion, find_conversion(exact, history));
  return conversion != nullptr ? conversion->shape : exact;
}

result<const value_conversion*> writer_schema::find_conversion(const connect::schema& shape, schema_history* history,
                                                               bytes_view payload) {
  if (history == nullptr || form() == form::json_schema || !shape || shape.type() != connect::schema_type::structure)
    return nullptr;
  record_type& type = type_of(shape);
  if (!type.resolution) {
    std::string message = payload.empty() ? std::string() : parsed_->message_name(payload);
    if (message.empty() && form() == form::protobuf) message = parsed_->record_name();
    const auto own = describe(message);
    MOLDAU_ASSERT(own != nullptr && own->types.front().shape.is(shape));
    MOLDAU_TRY_ASSIGN(const other_versions others, history->find_others(*this, message));
    MOLDAU_TRY_ASSIGN(type.resolution, row_resolution::make(*own, others));
  }
  const value_conversion& root = type.resolution->root();
  return root.kind == value_conversion::step::keep ? nullptr : &root;
}

std::shared_ptr<const schema::type_description> writer_schema::describe(std::string_view message) {
  if (form() == form::protobuf) return schema::describe_protobuf(*parsed_, message);
  return exact_avro_plan() != nullptr ? schema::describe_avro(*exact_avro_plan()) : nullptr;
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

result<registered_data> schema_resolver::resolve_once(bytes_view data, const header_view* id_header,
                                                      bool remembers_outage) {
  // A GUID takes 17 bytes with its marker, and an id 5.
  const std::string_view id = id_header != nullptr ? as_text(id_header->value.value_or(bytes_view())).substr(0, 17)
                                                   : as_text(data).substr(0, 5);
  if (const auto failed = failed_ids_.find(id); failed != failed_ids_.end()) return std::unexpected(failed->second);
  auto out = resolve(data, id_header);
  // Other ids are still looked up: a registry may fail for one alone, and these may be only bytes that look like one.
  if (!out && (remembers_outage || out.error().code != errc::network_exception)) {
    if (failed_ids_.size() >= failed_ids_max) failed_ids_.clear();
    failed_ids_.emplace(id, out.error());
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
