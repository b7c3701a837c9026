#include "moldau/schema/avro_serde.hpp"

#include <fmt/format.h>

#include <atomic>
#include <map>
#include <mutex>

#include "core/schema/avro_codec.hpp"
#include "core/schema/client/time_units.hpp"
#include "core/schema/definitions.hpp"
#include "moldau/schema/framing.hpp"
#include "moldau/schema/serde_registry.hpp"

namespace moldau::schema {
namespace {

constexpr std::size_t cached_writers_max = 1000;

result<std::shared_ptr<const avro::type_tree>> load_avro(const registry_client& registry, const definition& schema) {
  if (schema.type != format::avro) return invalid_schema(fmt::format("the schema is {}, not AVRO", name(schema.type)));
  MOLDAU_TRY_ASSIGN(const auto dependencies, registry.dependencies_of(schema));
  return avro::type_tree::parse(schema.text, dependencies);
}

}  // namespace

struct generic_avro_serde::impl {
  impl(registry_client client, definition own_schema, serde_options chosen)
      : registry(std::move(client)), schema(std::move(own_schema)), subjects(registry, std::move(chosen)) {}

  result<std::int32_t> publish(const std::string& subject, bool registers) {
    subject_version found;
    if (registers) {
      MOLDAU_TRY_ASSIGN(found.id, registry.register_schema(subject, schema));
    } else {
      MOLDAU_TRY_ASSIGN(found, registry.lookup(subject, schema));
    }
    return id = found.id;
  }

  result<std::shared_ptr<const avro::type_tree>> writer_of(std::int32_t schema_id) {
    if (own != nullptr && schema_id >= 0 && schema_id == id) return own;
    {
      const std::lock_guard held(mutex);
      if (const auto found = writers.find(schema_id); found != writers.end()) return found->second;
    }
    MOLDAU_TRY_ASSIGN(const definition written, registry.schema_by_id(schema_id));
    MOLDAU_TRY_ASSIGN(auto types, load_avro(registry, written));
    if (time_units) MOLDAU_TRY(check_time_units(time_units->root(), types->root()));
    // Only the serde's own schema has the aliases of renamed fields.
    if (time_units && own) MOLDAU_TRY(check_time_units(own->root(), types->root()));
    const std::lock_guard held(mutex);
    if (writers.size() >= cached_writers_max) writers.clear();
    return writers[schema_id] = std::move(types);
  }

  const registry_client registry;
  const definition schema;
  const detail::serde_registry subjects;
  /// The schema of the C++ type; null unless it has `std::chrono` members.
  std::unique_ptr<const avro::type_tree> time_units;
  /// Null if the serde only reads.
  std::shared_ptr<const avro::type_tree> own;
  std::atomic<std::int32_t> id = -1;
  std::mutex mutex;
  std::map<std::int32_t, std::shared_ptr<const avro::type_tree>> writers;
};

result<generic_avro_serde> generic_avro_serde::make(registry_client registry, definition schema,
                                                    serde_options options) {
  auto state = std::make_shared<impl>(std::move(registry), std::move(schema), std::move(options));
  if (!state->schema.text.empty()) {
    MOLDAU_TRY_ASSIGN(state->own, load_avro(state->registry, state->schema));
    MOLDAU_TRY(state->own->check_defaults());
  }
  return generic_avro_serde(std::move(state));
}

result<void> generic_avro_serde::require_time_units(const std::string& schema) {
  MOLDAU_TRY_ASSIGN(impl_->time_units, avro::type_tree::parse(schema));
  if (impl_->own == nullptr) return {};
  const result<void> agreed = check_time_units(impl_->time_units->root(), impl_->own->root());
  return agreed ? agreed : invalid_schema(agreed.error().message);
}

result<void> generic_avro_serde::write(const connect::value& from, std::vector<std::byte>& out) const {
  return write(from, out, {});
}

result<void> generic_avro_serde::write(const connect::value& from, std::vector<std::byte>& out,
                                       const serde_context& place) const {
  if (impl_->own == nullptr) return fail(errc::invalid_argument, "a serde needs a schema to write");
  const auto publish = [this](const std::string& subject, bool registers) {
    return impl_->publish(subject, registers);
  };
  MOLDAU_TRY_ASSIGN(const std::int32_t id, impl_->subjects.id_for(place, publish));
  std::string bytes;
  detail::append_schema_id(bytes, id);
  MOLDAU_TRY(avro::encode(impl_->own->root(), from, {}, bytes));
  out.insert(out.end(), as_bytes(bytes).begin(), as_bytes(bytes).end());
  return {};
}

result<connect::value> generic_avro_serde::read(bytes_view from) const {
  MOLDAU_TRY_ASSIGN(const detail::framed_record record, detail::read_schema_id(from));
  MOLDAU_TRY_ASSIGN(const auto writer, impl_->writer_of(record.schema_id));
  const avro::type_tree& reader = impl_->own != nullptr ? *impl_->own : *writer;
  return avro::decode(writer->root(), reader.root(), record.payload, avro::notation::native);
}

result<connect::value> generic_avro_serde::read(bytes_view from, const serde_context& place) const {
  std::string room;
  MOLDAU_TRY_ASSIGN(const bytes_view prefixed, impl_->subjects.with_id_prefix(from, place, room));
  return read(prefixed);
}

}  // namespace moldau::schema
