# Additional rules that make librdkafka compile faster. The variable MAKEFILES makes each `make` of a
# build read this file first.

# GCC uses HEADER.gch if a source includes HEADER first and the flags match, and otherwise ignores it.
%.h.gch: %.h
	$(CC) $(CPPFLAGS) $(CFLAGS) -x c-header $< -o $@

ifneq ($(wildcard rdkafka_int.h),)
$(patsubst %.c,%.o,$(wildcard *.c)): | rdkafka_int.h.gch

# librdkafka's own rule adds -O3, which takes longer than all compression in the tests.
lz4.o lz4hc.o lz4frame.o: %.o: %.c
	$(CC) $(CPPFLAGS) $(CFLAGS) -Og -c $< -o $@
endif

ifneq ($(wildcard test.h),)
$(patsubst %.c,%.o,$(wildcard *.c)): | test.h.gch
endif

# The C++ sources spend most of their time in the headers of the standard library.
ifneq ($(wildcard *.cpp),)
standard.hpp:
	printf '#include <%s>\n' iostream list map sstream string vector >$@

standard.hpp.gch: standard.hpp
	$(CXX) $(CPPFLAGS) $(CXXFLAGS) -x c++-header $< -o $@

$(patsubst %.cpp,%.o,$(wildcard *.cpp)): %.o: %.cpp | standard.hpp.gch
	$(CXX) $(CPPFLAGS) $(CXXFLAGS) -include standard.hpp -c $< -o $@
endif

# The crate links only the C library.
ifeq ($(CARGO_PKG_NAME),rdkafka-sys)
override LIBSUBDIRS = src
endif
