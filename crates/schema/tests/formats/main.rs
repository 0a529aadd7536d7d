//! Tests the three formats through the public interface: cases for each format, random schemas and
//! data in `properties`, and input that is made to exhaust a limit in `hostile`.

mod avro;
mod calls;
mod foreign;
mod framing;
mod hostile;
mod json;
mod logical;
mod properties;
mod protobuf;
