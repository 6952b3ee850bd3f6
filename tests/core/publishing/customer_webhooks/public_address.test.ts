// Only classifies text. Tests that can open a connection use the addresses of their own servers.
import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isPublicAddress } from "../../../../src/brokers/webhook/public_address.ts";

const words = (text: string) => text.trim().split(/\s+/);

const SPECIAL_IPV4 = words(`
  0.0.0.0 0.255.255.255 10.0.0.0 10.255.255.255 100.64.0.0 100.127.255.255 127.0.0.1 127.255.255.255 168.63.129.16
  169.254.0.0 169.254.169.254 172.16.0.0 172.31.255.255 192.0.0.192 192.0.2.1 192.88.99.1 192.168.0.0 192.168.255.255
  198.18.0.0 198.19.255.255 198.51.100.1 203.0.113.1 224.0.0.0 240.0.0.1 255.255.255.255`);
const PUBLIC_IPV4 = words(`
  1.0.0.0 9.255.255.255 11.0.0.0 100.63.255.255 100.128.0.0 126.255.255.255 128.0.0.0 169.253.255.255 169.255.0.0
  172.15.255.255 172.32.0.0 192.0.1.0 192.167.255.255 192.169.0.0 198.17.255.255 198.20.0.0 223.255.255.255`);

describe("isPublicAddress", () => {
  it("accepts public addresses, also behind NAT64", () => {
    const ipv6 = words("2001:200::1 2003::1 2606:4700::1 2A00:1450:0:0:0:0:0:1 64:ff9b::b00:1");
    const all = [...PUBLIC_IPV4, ...PUBLIC_IPV4.map((address) => `64:ff9b::${address}`), ...ipv6];
    assert.deepEqual(all.filter(isPublicAddress), all);
  });

  it("rejects special IPv4 addresses, also inside an IPv6 address", () => {
    for (const prefix of ["", "::", "::ffff:", "0:0:0:0:0:FFFF:", "::ffff:0:", "64:ff9b::", "64:ff9b:1::"]) {
      assert.deepEqual(SPECIAL_IPV4.map((address) => prefix + address).filter(isPublicAddress), []);
    }
  });

  it("rejects special IPv6 addresses", () => {
    const special = words(`
      :: ::1 0:0:0:0:0:0:0:1 ::ffff:7f00:1 64:ff9b::a00:1 100::1 2001::1 2001:1ff::1 2001:db8::1 2002:7f00:1:: 3fff::1
      5f00::1 fc00::1 fd00:ec2::254 fe80::1 fe80::1%eth0 2606:4700::1%eth0 fec0::1 ff02::1`);
    assert.deepEqual(special.filter(isPublicAddress), []);
  });

  it("rejects text that is not a standard IP address", () => {
    const other = ["", " 11.0.0.1", ...words("localhost 127.1 2130706433 0x7f.0.0.1 012.0.0.1 [2003::1] 11.0.0.1:80")];
    assert.deepEqual(other.filter(isPublicAddress), []);
  });
});
