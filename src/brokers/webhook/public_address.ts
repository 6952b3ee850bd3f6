// Decides which IP addresses customers' webhooks may be sent to, so that a customer's URL cannot reach the internal
// network (server-side request forgery).

import { BlockList, isIP } from "node:net";

/** From IANA's registries of special-purpose addresses. */
const SPECIAL_IPV4: readonly string[] = [
  "0.0.0.0/8", // this host
  "10.0.0.0/8", // private
  "100.64.0.0/10", // carrier-grade NAT
  "127.0.0.0/8", // loopback
  "168.63.129.16/32", // Azure's host agent, which IANA does not list
  "169.254.0.0/16", // link-local, including cloud metadata
  "172.16.0.0/12", // private
  "192.0.0.0/24", // protocol assignments
  "192.0.2.0/24", // documentation
  "192.88.99.0/24", // 6to4 relays
  "192.168.0.0/16", // private
  "198.18.0.0/15", // benchmarking
  "198.51.100.0/24", // documentation
  "203.0.113.0/24", // documentation
  "224.0.0.0/3", // multicast, reserved and broadcast
];
const SPECIAL_IPV6: readonly string[] = [
  "2001::/23", // protocol assignments, including Teredo
  "2001:db8::/32", // documentation
  "2002::/16", // 6to4
  "3fff::/20", // documentation
];
/** IPv6-only networks reach an IPv4 address by appending it to this prefix. */
const NAT64 = "64:ff9b::";

const specialIpv4 = subnets("ipv4", SPECIAL_IPV4);
const specialIpv6 = subnets("ipv6", [...SPECIAL_IPV6, ...SPECIAL_IPV4.map(behindNat64)]);
/** Excludes loopback, link-local, unique local, multicast and IPv4-mapped addresses. */
const globalIpv6 = subnets("ipv6", ["2000::/3", `${NAT64}/96`]);

/** Whether the text is an IP address on the public internet. */
export function isPublicAddress(address: string): boolean {
  if (isIP(address) === 4) return !specialIpv4.check(address, "ipv4");
  if (isIP(address) === 0 || address.includes("%")) return false;
  return globalIpv6.check(address, "ipv6") && !specialIpv6.check(address, "ipv6");
}

function behindNat64(range: string): string {
  const [network, bits] = range.split("/");
  return `${NAT64}${network}/${96 + Number(bits)}`;
}

function subnets(family: "ipv4" | "ipv6", ranges: readonly string[]): BlockList {
  const list = new BlockList();
  for (const range of ranges) {
    const [network, bits] = range.split("/");
    list.addSubnet(network!, Number(bits), family);
  }
  return list;
}
