#include "python/binding/bind.hpp"
#include "streams/operators/exceptions.hpp"

namespace moldau::python {
namespace {

void set_support(const object& module) {
  support& all = python_support();
  all.describe_exception = module.attribute("describe_exception");
  all.make_error = module.attribute("make_error");
  all.decimal = module.attribute("Decimal");
  all.json_number = module.attribute("JsonNumber");
  all.windowed = module.attribute("Windowed");
  all.deletion = module.attribute("DELETE");
  all.deep_copy = module.attribute("deepcopy");
  all.to_epoch_ms = module.attribute("to_epoch_ms");
}

object current_exception_object() {
  errc code = errc::invalid_argument;
  try {
    throw;
  } catch (const python_error& raised) {
    return raised.exception();
  } catch (const streams::record_refused& refused) {
    code = refused.code();
  } catch (...) {
    // It has only a text.
  }
  return python_support().make_error(make_str(name(code)), make_message(streams::current_exception_text()));
}

}  // namespace

void raise_current_exception() noexcept {
  try {
    const object exception = current_exception_object();
    PyErr_SetObject(reinterpret_cast<PyObject*>(Py_TYPE(exception.get())), exception.get());
  } catch (...) {
    PyErr_SetString(PyExc_RuntimeError, streams::current_exception_text().c_str());
  }
}

void module_functions::add(const char* name, PyObject* (*function)(PyObject*, PyObject* const*, Py_ssize_t)) {
  all_.push_back({name, reinterpret_cast<PyCFunction>(reinterpret_cast<void (*)()>(function)), METH_FASTCALL, nullptr});
}

PyMethodDef* module_functions::finish() {
  all_.push_back({});
  return all_.data();
}

}  // namespace moldau::python

PyMODINIT_FUNC PyInit__native() {
  using namespace moldau::python;
  // Python keeps pointers into both.
  auto& functions = *new module_functions();
  functions.add<set_support>("set_support");
  for (const auto bind : {bind_aggregates, bind_application, bind_avro, bind_builder, bind_codecs, bind_driver,
                          bind_joins, bind_processors, bind_steps}) {
    bind(functions);
  }
  auto* const definition = new PyModuleDef{.m_base = PyModuleDef_HEAD_INIT,
                                           .m_name = "moldau._native",
                                           .m_doc = "The engine below moldau.streams; not for use by itself.",
                                           .m_size = -1,
                                           .m_methods = functions.finish()};
  return PyModule_Create(definition);
}
