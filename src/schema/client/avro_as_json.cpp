#include "moldau/schema/avro_as_json.hpp"

#include <fmt/format.h>

#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <utility>

#include "data/json.hpp"
#include "data/logical_types.hpp"
#include "moldau/schema/framing.hpp"
#include "schema/definitions.hpp"
#include "schema/formats/exact_values.hpp"

namespace moldau::schema {
namespace {

class avro_json_reader {
 public:
  explicit avro_json_reader(registry_client registry) : registry_(std::move(registry)) {}

  result<std::string> read(bytes_view from) {
    MOLDAU_TRY_ASSIGN(const detail::framed_record record, detail::read_schema_id(from));
    MOLDAU_TRY_ASSIGN(const auto found, find_writer(record.schema_id));
    MOLDAU_TRY_ASSIGN(const connect::value content, avro::decode_for_connect(found->plan, record.payload, {}));
    std::string out;
    MOLDAU_TRY(data::append_json(out, data::to_readable(found->plan.shape, content)));
    return out;
  }

 private:
  static constexpr std::size_t writers_max = 1000;

  struct writer {
    /// The plan points into it.
    std::shared_ptr<const avro::type_tree> types;
    avro::connect_plan plan;
  };

  result<std::shared_ptr<const writer>> find_writer(std::int32_t id) {
    {
      const std::lock_guard held(mutex_);
      if (const auto found = writers_.find(id); found != writers_.end()) return found->second;
    }
    MOLDAU_TRY_ASSIGN(const definition written, registry_.schema_by_id(id));
    if (written.type != format::avro) {
      return fail(errc::invalid_argument,
                  fmt::format("schema id {} is {}, but only Avro can be read as rows", id, name(written.type)));
    }
    MOLDAU_TRY_ASSIGN(const auto dependencies, registry_.dependencies_of(written));
    const auto made = std::make_shared<writer>();
    MOLDAU_TRY_ASSIGN(made->types, avro::type_tree::parse(written.text, dependencies));
    MOLDAU_TRY_ASSIGN(made->plan, make_exact_avro_plan(made->types->root()));
    const std::lock_guard held(mutex_);
    if (writers_.size() >= writers_max) writers_.clear();
    return writers_[id] = made;
  }

  registry_client registry_;
  std::mutex mutex_;
  std::map<std::int32_t, std::shared_ptr<const writer>> writers_;
};

}  // namespace

std::function<result<std::string>(bytes_view)> avro_as_json(registry_client registry) {
  return std::bind_front(&avro_json_reader::read, std::make_shared<avro_json_reader>(std::move(registry)));
}

}  // namespace moldau::schema
