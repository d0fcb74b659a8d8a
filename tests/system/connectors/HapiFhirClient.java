import ca.uhn.fhir.context.FhirContext;
import org.hl7.fhir.r4.model.Bundle;
import org.hl7.fhir.r4.model.Patient;

/** Sends a transaction, a conditional create, an update and a deletion. */
public class HapiFhirClient {
    public static void main(String[] arguments) {
        var client = FhirContext.forR4().newRestfulGenericClient(arguments[0]);
        var patient = new Patient().setActive(true);
        var bundle = new Bundle().setType(Bundle.BundleType.TRANSACTION);
        bundle.addEntry().setResource(patient).getRequest().setMethod(Bundle.HTTPVerb.POST).setUrl("Patient");
        client.transaction().withBundle(bundle).execute();
        var condition = Patient.IDENTIFIER.exactly().systemAndCode("mrn", "7");
        client.create().resource(patient).conditional().where(condition).execute();
        client.update().resource(patient.setId("Patient/7")).execute();
        client.delete().resourceById("Patient", "7").execute();
    }
}
