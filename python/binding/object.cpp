#include "python/binding/object.hpp"

namespace moldau::python {

object object::steal(PyObject* reference) {
  if (reference == nullptr) throw_python_error();
  object out;
  out.raw_ = reference;
  return out;
}

object object::borrow(PyObject* reference) {
  Py_XINCREF(reference);
  return steal(reference);
}

object::object(const object& other) : raw_(other.raw_) {
  if (raw_ == nullptr) return;
  const with_gil held;
  Py_INCREF(raw_);
}

void object::drop() noexcept {
  try {
    const with_gil held;
    Py_DECREF(raw_);
  } catch (const streams::record_refused&) {
    // Python has shut down, and the process is about to end.
  }
}

bool object::is_true() const {
  return checked(PyObject_IsTrue(raw_)) != 0;
}

bool object::is_instance(const object& type) const {
  return checked(PyObject_IsInstance(raw_, type.get())) != 0;
}

object object::attribute(const char* name) const {
  return steal(PyObject_GetAttrString(raw_, name));
}

std::string_view object::text() const {
  Py_ssize_t size = 0;
  if (PyBytes_Check(raw_)) return {PyBytes_AsString(raw_), static_cast<std::size_t>(PyBytes_Size(raw_))};
  if (!PyUnicode_Check(raw_)) {
    PyErr_Format(PyExc_TypeError, "expected str, not %s", type_name().c_str());
    throw_python_error();
  }
  const char* const data = PyUnicode_AsUTF8AndSize(raw_, &size);
  if (data == nullptr) throw_python_error();
  return {data, static_cast<std::size_t>(size)};
}

std::int64_t object::integer() const {
  const std::int64_t value = PyLong_AsLongLong(raw_);
  if (value == -1 && PyErr_Occurred() != nullptr) throw_python_error();
  return value;
}

object object::next() const {
  PyObject* const item = PyIter_Next(raw_);
  return item == nullptr && PyErr_Occurred() == nullptr ? object() : steal(item);
}

std::vector<object> object::items() const {
  std::vector<object> out;
  const object iterator = steal(PyObject_GetIter(raw_));
  while (object item = iterator.next()) out.push_back(std::move(item));
  return out;
}

std::string object::type_name() const {
  return std::string(steal(PyType_GetName(Py_TYPE(raw_))).text());
}

void throw_python_error() {
  PyObject* type = nullptr;
  PyObject* value = nullptr;
  PyObject* traceback = nullptr;
  PyErr_Fetch(&type, &value, &traceback);
  PyErr_NormalizeException(&type, &value, &traceback);
  if (value == nullptr) throw streams::record_refused("a call of Python failed without an exception");
  if (traceback != nullptr) PyException_SetTraceback(value, traceback);
  Py_XDECREF(type);
  Py_XDECREF(traceback);
  object exception = object::steal(value);
  PyObject* const described = PyObject_CallFunctionObjArgs(python_support().describe_exception.get(), value, nullptr);
  // The engine lets no error policy skip a record that fails with `network_exception`.
  if (described == nullptr) {
    PyErr_Clear();
    throw python_error(errc::network_exception, "an exception that can't be printed", std::move(exception));
  }
  const std::vector<object> parts = object::steal(described).items();
  throw python_error(parts.at(1).is_true() ? errc::invalid_record : errc::network_exception,
                     std::string(parts.at(0).text()), std::move(exception));
}

support& python_support() {
  static auto* const all = new support();
  return *all;
}

object none() {
  return object::borrow(Py_None);
}

object make_bool(bool value) {
  return object::borrow(value ? Py_True : Py_False);
}

object make_int(std::int64_t value) {
  return object::steal(PyLong_FromLongLong(value));
}

object make_str(std::string_view text) {
  return object::steal(PyUnicode_DecodeUTF8(text.data(), std::ssize(text), nullptr));
}

object make_message(std::string_view text) {
  return object::steal(PyUnicode_DecodeUTF8(text.data(), std::ssize(text), "backslashreplace"));
}

object make_bytes(std::optional<std::string_view> bytes) {
  return bytes ? object::steal(PyBytes_FromStringAndSize(bytes->data(), std::ssize(*bytes))) : none();
}

object make_bytes_of(std::optional<bytes_view> bytes) {
  return bytes ? make_bytes(as_text(*bytes)) : none();
}

object make_tuple(std::initializer_list<object> items) {
  object out = object::steal(PyTuple_New(std::ssize(items)));
  Py_ssize_t index = 0;
  for (const object& item : items) checked(PyTuple_SetItem(out.get(), index++, Py_NewRef(item.get())));
  return out;
}

object make_list() {
  return object::steal(PyList_New(0));
}

void append(const object& list, const object& item) {
  checked(PyList_Append(list.get(), item.get()));
}

object make_headers(std::span<const header_view> headers) {
  object out = make_list();
  for (const header_view& each : headers) append(out, make_tuple({make_str(each.key), make_bytes_of(each.value)}));
  return out;
}

}  // namespace moldau::python
