#include <set>

#include "moldau/connect/decimal.hpp"
#include "moldau/schema/avro_as_json.hpp"
#include "moldau/schema/avro_serde.hpp"
#include "python/binding/bind.hpp"
#include "python/binding/json_text.hpp"

/// Between Python's objects and the generic Avro serde.
namespace moldau::python {
namespace {

using connect::value_kind;

using schema_prefixes = std::set<std::string, std::less<>>;

struct avro_codec {
  schema::generic_avro_serde serde;
  /// The serde asks the registry only for its first write, and for the first read of each id. Guarded by the GIL.
  bool has_written = false;
  schema_prefixes known_prefixes = {};
};

struct avro_json_codec {
  std::function<result<std::string>(bytes_view)> read;
  schema_prefixes known_prefixes = {};
};

object avro_to_python(const connect::value& from) {
  switch (from.kind()) {
    case value_kind::null:
      return none();
    case value_kind::boolean:
      return make_bool(from.boolean());
    case value_kind::float32:
    case value_kind::float64:
      return object::steal(PyFloat_FromDouble(from.number()));
    case value_kind::string:
      return make_str(from.text());
    case value_kind::bytes:
      return make_bytes(as_text(from.bytes()));
    case value_kind::decimal:
      return python_support().decimal(make_str(connect::decimal_text(from)));
    case value_kind::array: {
      object out = make_list();
      for (const connect::value& item : from.items()) append(out, avro_to_python(item));
      return out;
    }
    case value_kind::map: {
      object out = object::steal(PyDict_New());
      for (std::size_t i = 0; i < from.map_size(); ++i) {
        checked(
            PyDict_SetItem(out.get(), avro_to_python(from.map_key(i)).get(), avro_to_python(from.map_value(i)).get()));
      }
      return out;
    }
    default:
      return make_int(from.integer());
  }
}

connect::value python_to_avro(const object& from, int depth = 0) {
  PyObject* const raw = from.get();
  if (depth >= json_nesting_max) throw streams::record_refused("the value is nested too deeply");
  if (from.is_none()) return {};
  if (PyBool_Check(raw)) return raw == Py_True;
  if (PyLong_Check(raw)) return from.integer();
  if (PyFloat_Check(raw)) return PyFloat_AsDouble(raw);
  if (PyUnicode_Check(raw)) return from.text();
  if (PyBytes_Check(raw)) return connect::value::bytes(as_bytes(from.text()));
  if (PyList_Check(raw) || PyTuple_Check(raw)) {
    std::vector<connect::value> items;
    for (const object& item : from.items()) items.push_back(python_to_avro(item, depth + 1));
    return connect::value::array(items);
  }
  if (PyDict_Check(raw)) {
    std::vector<connect::value::entry> entries;
    for (const auto& [name, item] : argument<std::vector<std::pair<object, object>>>::from(from.attribute("items")())) {
      entries.emplace_back(python_to_avro(name, depth + 1), python_to_avro(item, depth + 1));
    }
    return connect::value::map(entries);
  }
  if (from.is_instance(python_support().decimal)) {
    return value_or_throw(connect::parse_decimal(object::steal(PyObject_Str(raw)).text()));
  }
  throw streams::record_refused("Avro can't hold a value of type " + from.type_name());
}

/// Releases the GIL if the call may wait for the registry.
template <typename Call>
auto call_avro_serde(bool may_wait, Call call) {
  std::optional<without_gil> released;
  if (may_wait) released.emplace();
  return value_or_throw(call());
}

process_ptr<schema::registry_client> make_registry(const schema::registry_client::properties& properties) {
  return process_ptr<schema::registry_client>(new auto(value_or_throw(schema::registry_client::make(properties))));
}

process_ptr<avro_codec> make_avro(const process_ptr<schema::registry_client>& registry, const std::string& schema_text,
                                  const std::string& subject, bool auto_register) {
  return process_ptr<avro_codec>(new avro_codec{value_or_throw(schema::generic_avro_serde::make(
      *registry, {.text = schema_text}, {.subject = subject, .auto_register = auto_register}))});
}

template <typename Read>
auto read_registered(schema_prefixes& known, const object& bytes, const Read& read) {
  constexpr std::size_t prefix_bytes = 5;
  const std::string_view content = bytes.text();
  const std::string_view prefix = content.substr(0, prefix_bytes);
  const bool is_new = !known.contains(prefix);
  auto out = call_avro_serde(is_new, [&] { return read(as_bytes(content)); });
  if (is_new) known.emplace(prefix);
  return out;
}

object read_avro(const process_ptr<avro_codec>& with, const object& bytes) {
  return avro_to_python(
      read_registered(with->known_prefixes, bytes, [&](bytes_view data) { return with->serde.read(data); }));
}

process_ptr<avro_json_codec> make_avro_json_reader(const process_ptr<schema::registry_client>& registry) {
  return process_ptr<avro_json_codec>(new avro_json_codec{schema::avro_as_json(*registry)});
}

object read_avro_json(const process_ptr<avro_json_codec>& with, const object& bytes) {
  return make_bytes(read_registered(with->known_prefixes, bytes, with->read));
}

object write_avro(const process_ptr<avro_codec>& with, const object& given) {
  const connect::value value = python_to_avro(given);
  std::vector<std::byte> out;
  call_avro_serde(!with->has_written, [&] { return with->serde.write(value, out); });
  with->has_written = true;
  return make_bytes(as_text(out));
}

}  // namespace

void bind_avro(module_functions& to) {
  to.add<make_registry>("registry");
  to.add<make_avro>("avro");
  to.add<read_avro>("read_avro");
  to.add<make_avro_json_reader>("avro_json_reader");
  to.add<read_avro_json>("read_avro_json");
  to.add<write_avro>("write_avro");
}

}  // namespace moldau::python
