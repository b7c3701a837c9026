#include "moldau/schema/avro_as_json.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <utility>

#include "core/schema/client/json_logical_types.hpp"
#include "core/schema/definitions.hpp"
#include "core/schema/formats/exact_values.hpp"
#include "core/schema/formats/id_headers.hpp"
#include "core/values/json.hpp"
#include "core/values/logical_types.hpp"
#include "moldau/schema/framing.hpp"
#include "moldau/schema/serde_registry.hpp"

namespace moldau::schema {
namespace {

class avro_json_reader {
 public:
  explicit avro_json_reader(registry_client registry) : registry_(std::move(registry)) {}

  result<std::string> read(bytes_view from) {
    std::string room;
    if (as_text(from).starts_with('\1')) {
      // A GUID before the data has the form that it has in a header.
      const header_view guid{id_header_name(false), from};
      MOLDAU_TRY_ASSIGN(from, guids_.with_id_prefix({}, {.headers = {&guid, 1}}, room));
    }
    MOLDAU_TRY_ASSIGN(const detail::framed_record record, detail::read_schema_id(from));
    MOLDAU_TRY_ASSIGN(const auto found, find_writer(record.schema_id));
    MOLDAU_TRY_ASSIGN(const connect::value content, found->read(record.payload));
    std::string out;
    MOLDAU_TRY(values::append_json(out, content));
    return out;
  }

 private:
  static constexpr std::size_t writers_max = 1000;

  struct writer {
    /// The plan points into it.
    std::shared_ptr<const avro::type_tree> types;
    avro::connect_plan plan;
    /// Only without `types`.
    connect::value json_schema;

    [[nodiscard]] result<connect::value> read(bytes_view payload) const {
      if (!types) {
        const auto json = values::parse_json(as_text(payload), values::json_fractions::decimal);
        if (!json) return fail(errc::malformed, json.error().message);
        return to_readable_json(json_schema, *json);
      }
      MOLDAU_TRY_ASSIGN(const connect::value content, avro::decode_for_connect(plan, payload, {}));
      return values::to_readable(plan.shape, content);
    }
  };

  result<std::shared_ptr<const writer>> find_writer(std::int32_t id) {
    {
      const std::lock_guard held(mutex_);
      if (const auto found = writers_.find(id); found != writers_.end()) return found->second;
    }
    MOLDAU_TRY_ASSIGN(const definition written, registry_.schema_by_id(id));
    if (written.type == format::protobuf) {
      return fail(errc::invalid_argument,
                  fmt::format("schema id {} is Protobuf, which can't be read as rows. Read the topic with a serde for "
                              "its generated class, or have its source write Avro or JSON",
                              id));
    }
    const auto made = std::make_shared<writer>();
    if (written.type == format::json) {
      MOLDAU_TRY_ASSIGN(made->json_schema, values::parse_json(written.text));
    } else {
      MOLDAU_TRY_ASSIGN(const auto dependencies, registry_.dependencies_of(written));
      MOLDAU_TRY_ASSIGN(made->types, avro::type_tree::parse(written.text, dependencies));
      MOLDAU_TRY_ASSIGN(made->plan, make_exact_avro_plan(made->types->root()));
    }
    const std::lock_guard held(mutex_);
    if (writers_.size() >= writers_max) writers_.clear();
    return writers_[id] = made;
  }

  registry_client registry_;
  detail::serde_registry guids_{registry_, {}};
  std::mutex mutex_;
  std::map<std::int32_t, std::shared_ptr<const writer>> writers_;
};

}  // namespace

std::function<result<std::string>(bytes_view)> avro_as_json(registry_client registry) {
  return std::bind_front(&avro_json_reader::read, std::make_shared<avro_json_reader>(std::move(registry)));
}

}  // namespace moldau::schema
