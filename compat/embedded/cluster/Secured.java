package org.apache.kafka.common.test;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.util.Base64;
import java.util.Collections;
import java.util.Map;

/** Adapts the settings of a test with TLS or SASL to Ailurus. */
class Secured {
    static void adapt(Map<String, String> settings, Path folder) throws IOException {
        settings.merge("listener.security.protocol.map", ",PLAINTEXT:PLAINTEXT", String::concat);
        // These settings are for the connections between Kafka's brokers and controllers.
        settings.keySet().removeIf(name -> name.startsWith("listener.name.controller.") || name.startsWith("sasl.mechanism."));
        if (!settings.containsKey("ssl.keystore.location")) return;
        String keystore = asPem(settings, "keystore"), truststore = asPem(settings, "truststore");
        settings.keySet().removeIf(name -> name.startsWith("ssl."));
        settings.put("ssl.keystore.location", Files.writeString(folder.resolve("keystore.pem"), keystore).toString());
        settings.put("ssl.truststore.location", Files.writeString(folder.resolve("truststore.pem"), truststore).toString());
    }

    /** Returns the keys and certificates of a store. The tests use JKS, and the brokers get PEM. */
    private static String asPem(Map<String, String> settings, String kind) throws IOException {
        StringBuilder pem = new StringBuilder();
        try {
            char[] password = settings.get("ssl." + kind + ".password").toCharArray();
            KeyStore store = KeyStore.getInstance(new File(settings.get("ssl." + kind + ".location")), password);
            for (String alias : Collections.list(store.aliases())) {
                if (store.isKeyEntry(alias)) {
                    pem.append(section("PRIVATE KEY", store.getKey(alias, settings.get("ssl.key.password").toCharArray()).getEncoded()));
                }
                pem.append(section("CERTIFICATE", store.getCertificate(alias).getEncoded()));
            }
        } catch (GeneralSecurityException failure) {
            throw new IOException(failure);
        }
        return pem.toString();
    }

    private static String section(String label, byte[] content) {
        String lines = Base64.getMimeEncoder(64, new byte[] {'\n'}).encodeToString(content);
        return "-----BEGIN %s-----\n%s\n-----END %s-----\n".formatted(label, lines, label);
    }
}
