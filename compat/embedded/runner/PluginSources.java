import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.JarURLConnection;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Collections;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;

/** Unpacks the sources of plugins on demand. The tests of Connect compile them, and cannot read them in a jar. */
class PluginSources extends ClassLoader {
    @Override
    public URL getResource(String name) {
        URL packed = super.getResource(name);
        if (packed == null || !name.startsWith("test-plugins/")) {
            return packed;
        }
        try {
            Path folder = Files.createTempDirectory("plugins-");
            JarFile jar = ((JarURLConnection) packed.openConnection()).getJarFile();
            for (JarEntry entry : Collections.list(jar.entries())) {
                if (!entry.isDirectory() && Path.of(entry.getName()).startsWith(name)) {
                    Path file = folder.resolve(entry.getName());
                    Files.createDirectories(file.getParent());
                    Files.copy(jar.getInputStream(entry), file);
                }
            }
            return folder.resolve(name).toUri().toURL();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }
}
