moldau_connector_library(parquet SYSTEM ${CMAKE_DL_LIBS})
