#include "python/binding/json_objects.hpp"

#include <fmt/format.h>

#include <charconv>
#include <cmath>

#include "data/json.hpp"
#include "python/binding/json_text.hpp"

namespace moldau::python {
namespace {

object read_json_string(std::string_view json) {
  if (const auto plain = plain_string(json)) return make_str(*plain);
  const auto unescaped = data::parse_json(json);
  if (!unescaped) throw streams::record_refused(errc::malformed, "a JSON string has half of a surrogate pair");
  return make_str(unescaped->text());
}

object read_json_number(std::string_view json, bool uses_floats) {
  const char* const end = json.data() + json.size();
  std::int64_t whole = 0;
  const auto read = std::from_chars(json.data(), end, whole);
  if (read.ptr == end && read.ec == std::errc()) return make_int(whole);
  if (read.ptr == end) return object::steal(PyLong_FromString(std::string(json).c_str(), nullptr, 10));
  if (!uses_floats) return python_support().json_number(make_str(json));
  double number = 0;
  if (std::from_chars(json.data(), end, number).ec != std::errc()) {
    throw streams::record_refused(errc::malformed, fmt::format("the number {:.40} doesn't fit in a float", json));
  }
  return object::steal(PyFloat_FromDouble(number));
}

object read_json_value(json_cursor& from, bool uses_floats) {
  if (from.take('{')) {
    object out = object::steal(PyDict_New());
    while (!from.take('}')) {
      from.take(',');
      const object name = read_json_string(from.take_value());
      from.take(':');
      checked(PyDict_SetItem(out.get(), name.get(), read_json_value(from, uses_floats).get()));
    }
    return out;
  }
  if (from.take('[')) {
    object out = make_list();
    while (!from.take(']')) {
      from.take(',');
      append(out, read_json_value(from, uses_floats));
    }
    return out;
  }
  const std::string_view json = from.take_value();
  const char first = json.at(0);
  if (first == '"') return read_json_string(json);
  if (first == 'n') return none();
  if (first == 't' || first == 'f') return make_bool(first == 't');
  return read_json_number(json, uses_floats);
}

[[noreturn]] void refuse_as_json(std::string_view what) {
  throw streams::record_refused(errc::malformed, fmt::format("JSON can't hold {}", what));
}

void write_json_object(const object& dict, const object& convert, std::string& to, int depth) {
  to += '{';
  PyObject* raw_name = nullptr;
  PyObject* raw_item = nullptr;
  for (Py_ssize_t position = 0; PyDict_Next(dict.get(), &position, &raw_name, &raw_item) != 0;) {
    const object name = object::borrow(raw_name);
    if (!PyUnicode_Check(raw_name))
      refuse_as_json(fmt::format("a dict with a key of type {}: use str", name.type_name()));
    if (to.back() != '{') to += ',';
    data::append_json_string(to, name.text());
    to += ':';
    write_json(object::borrow(raw_item), convert, to, depth + 1);
  }
  to += '}';
}

void write_json_integer(const object& value, std::string& to) {
  int overflow = 0;
  const long long small = PyLong_AsLongLongAndOverflow(value.get(), &overflow);
  if (overflow == 0) {
    to += fmt::format_int(small).c_str();
  } else {
    to += object::steal(PyNumber_ToBase(value.get(), 10)).text();
  }
}

}  // namespace

object read_json(std::string_view json, bool uses_floats) {
  json_cursor cursor(json);
  return read_json_value(cursor, uses_floats);
}

void write_json(const object& value, const object& convert, std::string& to, int depth) {
  PyObject* const raw = value.get();
  if (depth >= json_nesting_max) refuse_as_json(fmt::format("more than {} levels of nesting", json_nesting_max));
  if (PyUnicode_Check(raw)) {
    data::append_json_string(to, value.text());
  } else if (value.is_none() || PyBool_Check(raw)) {
    to += value.is_none() ? "null" : raw == Py_True ? "true" : "false";
  } else if (PyLong_Check(raw)) {
    write_json_integer(value, to);
  } else if (PyDict_CheckExact(raw)) {
    write_json_object(value, convert, to, depth);
  } else if (PyList_Check(raw) || PyTuple_Check(raw)) {
    to += '[';
    for (const object& item : value.items()) {
      if (to.back() != '[') to += ',';
      write_json(item, convert, to, depth + 1);
    }
    to += ']';
  } else if (PyFloat_Check(raw)) {
    const double number = PyFloat_AsDouble(raw);
    if (!std::isfinite(number)) refuse_as_json(fmt::format("the float {}", number));
    append_float(to, number);
  } else if (value.is_instance(python_support().decimal)) {
    const object text = object::steal(PyObject_Str(raw));
    if (!is_json(text.text())) refuse_as_json(fmt::format("the Decimal {}", text.text()));
    to += text.text();
  } else {
    write_json(convert(value), convert, to, depth + 1);
  }
}

}  // namespace moldau::python
