//! Resolves the names of a file among its imports, which are references or built-in files.
//!
//! Public imports are expanded here, and prost-reflect sees only plain ones. It misses indirect
//! public imports, and follows the others once for each path.

use std::collections::{BTreeMap, BTreeSet};

use prost_reflect::prost::Message;
use prost_reflect::prost_types::{FileDescriptorProto, SourceCodeInfo};
use prost_reflect::{DescriptorError, DescriptorPool, FileDescriptor};

use super::builtin::{self, DESCRIPTOR_FILE};
use super::guard::DescriptorGuard;
use super::source::{self, ProtoSource};
use super::wire;
use crate::budget::InputBudget;
use crate::error::{Checked, InputFault, excerpt, refuse};
use crate::format::ReferencedText;
use crate::limits::DECLARATIONS_MAX;

/// The name of the schema's own file in its pool. It is not a valid import.
const OWN_NAME: &str = "/schema";

/// The name of the file in its serialized form, as in Confluent's registry.
const SERIALIZED_NAME: &str = "default";

/// The fields of a descriptor with the file's name and its plain, public and weak imports.
const HEADER_FIELDS: [u32; 4] = [1, 3, 10, 11];

/// The bytes as which an expanded import counts in addition to its path.
const IMPORT_BYTES: usize = 64;

/// A file whose names are resolved.
pub(super) struct LinkedFile {
    pub(super) file: FileDescriptor,
    /// A descriptor with only the imports, as the file declares them.
    pub(super) imports: FileDescriptorProto,
}

impl LinkedFile {
    /// Returns the bytes of the file's descriptor.
    pub(super) fn encode(&self) -> Vec<u8> {
        let header = FileDescriptorProto { name: Some(SERIALIZED_NAME.to_owned()), ..self.imports.clone() };
        with_header(&self.file.encode_to_vec(), &header)
    }
}

/// Reads `text` and the files that it imports, directly or indirectly.
pub(super) fn link(text: &str, references: &[ReferencedText]) -> Checked<LinkedFile> {
    let mut linker = ProtoLinker::new(references);
    let own = linker.read(text)?;
    let imports = imports_of(&own.descriptor);
    linker.add_imports(&imports)?;
    linker.add(OWN_NAME, own)?;
    Ok(LinkedFile { file: linker.pool.get_file_by_name(OWN_NAME).expect("the file has been added"), imports })
}

struct ProtoLinker<'a> {
    references: BTreeMap<&'a str, &'a str>,
    pool: DescriptorPool,
    /// For each file of the pool, the files that it makes visible through public imports.
    exports: BTreeMap<String, BTreeSet<String>>,
    declarations: InputBudget,
    guard: DescriptorGuard,
}

impl<'a> ProtoLinker<'a> {
    fn new(references: &'a [ReferencedText]) -> Self {
        Self {
            references: references.iter().map(|it| (it.name.as_str(), it.text.as_str())).collect(),
            pool: DescriptorPool::new(),
            exports: BTreeMap::new(),
            declarations: InputBudget::new(DECLARATIONS_MAX, "declarations"),
            guard: DescriptorGuard::new(),
        }
    }

    fn read(&mut self, text: &str) -> Checked<ProtoSource> {
        let source = source::read(text, &mut self.declarations)?;
        self.guard.file(&source.descriptor)?;
        Ok(source)
    }

    fn open(&mut self, path: &str) -> Checked<ProtoSource> {
        if let Some(text) = self.references.get(path).filter(|_| path != DESCRIPTOR_FILE && path != OWN_NAME) {
            return self.read(text).map_err(|fault| fault.in_reference(path));
        }
        match (builtin::descriptor(path), builtin::text(path)) {
            (Some(descriptor), _) => Ok(ProtoSource { descriptor, encoded: None }),
            (None, Some(text)) => self.read(&text),
            (None, None) => refuse!("the import `{}` is neither a reference nor built in", excerpt(path)),
        }
    }

    /// Adds all files that `own` needs to the pool, each one after its imports.
    fn add_imports(&mut self, own: &FileDescriptorProto) -> Checked<()> {
        // A path is on the stack twice: to open its file, and below its imports to add the file.
        let mut stack: Vec<(String, bool)> = own.dependency.iter().map(|path| (path.clone(), false)).collect();
        let mut opened = BTreeMap::new();
        while let Some((path, is_ready)) = stack.pop() {
            if let Some(source) = opened.remove(&path) {
                if !is_ready {
                    refuse!("`{}` imports itself, directly or indirectly", excerpt(&path));
                }
                self.add(&path, source).map_err(|fault| fault.in_reference(&path))?;
            } else if !self.exports.contains_key(&path) {
                let source = self.open(&path)?;
                stack.push((path.clone(), true));
                stack.extend(source.descriptor.dependency.iter().map(|path| (path.clone(), false)));
                opened.insert(path, source);
            }
        }
        Ok(())
    }

    /// Adds a file whose imports are in the pool.
    fn add(&mut self, path: &str, ProtoSource { mut descriptor, encoded }: ProtoSource) -> Checked<()> {
        // The library would search all positions for each option and for each error.
        let positions = descriptor.source_code_info.take().unwrap_or_default();
        let (name, dependency) = (Some(path.to_owned()), self.expand_imports(path, &descriptor)?);
        let added = match encoded {
            Some(encoded) => {
                let header = FileDescriptorProto { name, dependency, ..FileDescriptorProto::default() };
                self.pool.decode_file_descriptor_proto(&with_header(&encoded, &header)[..])
            }
            None => self.pool.add_file_descriptor_proto(FileDescriptorProto {
                name,
                dependency,
                public_dependency: Vec::new(),
                weak_dependency: Vec::new(),

                ..descriptor
            }),
        };
        added.map_err(|error| located(&error, &positions))
    }

    /// Returns all files that `file` can see, and records those that it makes visible.
    fn expand_imports(&mut self, path: &str, file: &FileDescriptorProto) -> Checked<Vec<String>> {
        let is_import = |index: &i32| usize::try_from(*index).is_ok_and(|index| index < file.dependency.len());
        if !file.public_dependency.iter().chain(&file.weak_dependency).all(is_import) {
            refuse!("the index of a public or weak import is out of range");
        }
        let public: BTreeSet<&i32> = file.public_dependency.iter().collect();
        let (mut direct, mut visible, mut exported) = (BTreeSet::new(), BTreeSet::new(), BTreeSet::new());
        for (index, import) in (0..).zip(&file.dependency) {
            if !direct.insert(import) {
                refuse!("`{}` is imported twice", excerpt(import));
            }
            for path in self.exports[import].iter().chain([import]) {
                self.guard.names.spend(IMPORT_BYTES + path.len())?;
                visible.insert(path.clone());
                exported.extend(public.contains(&index).then(|| path.clone()));
            }
        }
        self.exports.insert(path.to_owned(), exported);
        Ok(visible.into_iter().collect())
    }
}

/// Returns `error` with the line and the column of its declaration, if the file is a text.
fn located(error: &DescriptorError, positions: &SourceCodeInfo) -> InputFault {
    let around = positions.location.iter().filter(|it| error.path().is_some_and(|path| path.starts_with(&it.path)));
    match around.max_by_key(|location| location.path.len()).map(|location| &location.span[..]) {
        Some([line, column, ..]) => {
            InputFault::reported(format_args!("{error} at line {} column {}", line + 1, column + 1))
        }
        _ => InputFault::reported(error),
    }
}

fn imports_of(file: &FileDescriptorProto) -> FileDescriptorProto {
    FileDescriptorProto {
        dependency: file.dependency.clone(),
        public_dependency: file.public_dependency.clone(),
        weak_dependency: file.weak_dependency.clone(),
        ..FileDescriptorProto::default()
    }
}

/// Returns an encoded descriptor with the name and the imports of `header`.
fn with_header(encoded: &[u8], header: &FileDescriptorProto) -> Vec<u8> {
    let rest = wire::without_fields(encoded, &HEADER_FIELDS).expect("the descriptor has been decoded before");
    [header.encode_to_vec(), rest].concat()
}
